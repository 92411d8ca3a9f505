import { Button, Checkbox, Group, Paper, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { readRules } from "../../api/alerts";
import type { Schemas } from "../../api/client";
import { asProblem } from "../../api/problem";
import { DEFAULT_ETAG, readSetting, saveSetting } from "../../api/settings";
import { useCan } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { isObject, member, printExact, type Json, type JsonObject } from "../../format/exact";
import { Field, FormContext } from "../../forms/Field";
import { withMember } from "../../forms/schema";
import { alertsText } from "../../text/alerts";

const text = alertsText.rules;
const SETTING = "alert_rules";
const SECONDS = { type: "integer", "x-unit": "s" };

/** The rules in effect and, for users who can change them, the setting with the overrides. */
async function load(canEdit: boolean) {
  const setting = canEdit
    ? await readSetting(SETTING).catch((error: unknown) => {
        if (!asProblem(error).isMissing) throw error;
      })
    : undefined;
  return {
    ...(await readRules()),
    stored: isObject(setting?.value) ? setting.value : {},
    etag: setting?.etag ?? DEFAULT_ETAG,
  };
}

/** The alert rules, with their thresholds and delays. */
export function AlertRules() {
  const canEdit = useCan()("saveSetting");
  const query = useQuery({ queryKey: ["settings", SETTING, canEdit], queryFn: () => load(canEdit) });
  return (
    <Stack gap="xs" component="section" aria-label={text.title}>
      <Title order={2}>{text.title}</Title>
      <Text size="sm" c="dimmed">
        {text.hint}
      </Text>
      <Loaded query={query}>
        {(loaded) => <RulesForm key={loaded.etag} {...loaded} readOnly={!canEdit} onSaved={query.refetch} />}
      </Loaded>
    </Stack>
  );
}

function RulesForm({
  rules,
  repeat_s,
  stored,
  etag,
  readOnly,
  onSaved,
}: Awaited<ReturnType<typeof load>> & { readOnly: boolean; onSaved: () => Promise<unknown> }) {
  // Only overrides are saved, so that the other values keep following the defaults.
  const [overrides, setOverrides] = useState<JsonObject>(stored);
  const [repeat, setRepeat] = useState<Json | undefined>(repeat_s);
  const save = useMutation({
    mutationFn: () => saveSetting(SETTING, etag, printExact({ value: overrides })),
    onSuccess: async () => {
      await onSaved();
      notifications.show({ message: text.saved, color: "teal" });
    },
  });

  const override = (kind: string, key: string, next: Json | undefined) => {
    const before = member(overrides, kind);
    const rule = typeof before === "boolean" ? { enabled: before } : before;
    setOverrides({ ...overrides, [kind]: withMember(rule, key, next) });
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <FormContext value={{ root: {}, problems: save.error ? asProblem(save.error).errors : [], readOnly }}>
        <Stack gap="sm">
          <SimpleGrid cols={{ base: 1, md: 2, lg: 3 }} spacing="sm">
            {rules.map((rule) => (
              <RuleFields
                key={rule.kind}
                rule={rule}
                readOnly={readOnly}
                onChange={(key, next) => override(rule.kind, key, next)}
              />
            ))}
          </SimpleGrid>
          <Group align="flex-end" justify="space-between">
            <Field
              schema={{ ...SECONDS, description: text.repeatHint }}
              label={text.repeat}
              pointer="/value/repeat"
              value={repeat}
              onChange={(next) => {
                setRepeat(next);
                setOverrides(withMember(overrides, "repeat", next));
              }}
            />
            {!readOnly && (
              <Button type="submit" loading={save.isPending}>
                {text.save}
              </Button>
            )}
          </Group>
          {save.error && <ErrorAlert error={save.error} />}
        </Stack>
      </FormContext>
    </form>
  );
}

function RuleFields({
  rule,
  readOnly,
  onChange,
}: {
  rule: Schemas["Rule"];
  readOnly: boolean;
  onChange: (key: string, next: Json | undefined) => void;
}) {
  const [values, setValues] = useState<JsonObject>({ limit: rule.limit ?? null, after: rule.after_s });
  const limit = text.limits[rule.kind];
  const bind = (key: string) => ({
    pointer: `/value/${rule.kind}/${key}`,
    value: values[key],
    onChange: (next: Json | undefined) => {
      setValues(withMember(values, key, next));
      onChange(key, next);
    },
  });
  return (
    <Paper withBorder p="sm" role="group" aria-label={text.kinds[rule.kind]}>
      <Checkbox
        label={text.kinds[rule.kind]}
        fw={600}
        disabled={readOnly}
        defaultChecked={rule.enabled}
        onChange={(event) => onChange("enabled", event.currentTarget.checked)}
      />
      <SimpleGrid cols={2} spacing="xs" mt="xs">
        {limit && (
          <Field schema={{ type: "integer", "x-unit": limit.unit }} label={limit.label} {...bind("limit")} />
        )}
        <Field schema={SECONDS} label={text.delay} {...bind("after")} />
      </SimpleGrid>
    </Paper>
  );
}
