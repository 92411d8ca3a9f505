import { Alert, Button, Group, Modal, Stack, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { connectorsQuery, testConnection, type Probe, type Side } from "../../../api/connections";
import { asProblem, type ProblemAt } from "../../../api/problem";
import { importBundle, startWorkflow } from "../../../api/workflows";
import { focusField } from "../../../forms/focus";
import { NewId } from "../../../forms/NewId";
import { attachToFields } from "../../../forms/fieldErrors";
import { Problems } from "../../../forms/Problems";
import { printExact } from "../../../format/exact";
import { freeId, idOf } from "../../../format/id";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { text as base } from "../../../text/en";
import { workflowText } from "../../../text/workflows";
import { ConnectorForm } from "./ConnectorForm";
import { CheckResults, needsReview } from "./CheckResults";
import {
  wizardBundle,
  withDefaults,
  type ConnectorOptions,
  type SelectedConnector,
  type WizardTemplate,
  type ConfiguredConnector,
} from "./templates";

const text = workflowText.template;

/** The connection test results of the source and sink. */
interface CheckResult {
  readonly source: Probe | undefined;
  readonly sink: Probe | undefined;
  /** Validation errors that prevented a connection test. */
  readonly errors: readonly { readonly side: Side; readonly error: unknown }[];
  /** The configuration that was tested. Any change requires a new test. */
  readonly bundleText: string;
}

/** The validation errors of the source and sink. */
const problemsOf = (checked: CheckResult | undefined): ProblemAt[] =>
  (checked?.errors ?? []).flatMap(({ side, error }) =>
    attachToFields(asProblem(error).errors).map((problem) => ({
      ...problem,
      pointer: `/${side}${problem.pointer}`,
    })),
  );

/** Collects and tests a template's source and sink, then creates and starts the workflow. */
export function TemplateWizard({
  template,
  taken,
  onClose,
}: {
  template: WizardTemplate;
  taken: readonly string[];
  onClose: () => void;
}) {
  const client = useQueryClient();
  const navigate = useNavigate();
  const { data: connectors = [], isPending } = useQuery(connectorsQuery);
  const [name, setName] = useState(() => freeId(taken, template.name));
  const id = idOf(name) || template.name;
  const [from, setSource] = useState<SelectedConnector>();
  const [to, setSink] = useState<SelectedConnector>();
  /** The first connector available on this node. */
  const defaultConnector = ({ types }: ConnectorOptions): SelectedConnector => ({
    type: types.find((kind) => connectors.some(({ type }) => type === kind)) ?? types[0] ?? "",
  });
  const source = withDefaults(from ?? defaultConnector(template.source), template.source, id);
  const sink = withDefaults(to ?? defaultConnector(template.sink), template.sink, id);
  const unavailable = [source, sink].find(
    (connection) => !connectors.some(({ type }) => type === connection.type),
  );
  const bundleText = printExact(wizardBundle({ id, name: name.trim() || id }, source, sink, template.steps));
  const check = useMutation({
    mutationFn: async (): Promise<CheckResult> => {
      const errors: { side: Side; error: unknown }[] = [];
      const testEndpoint = async (side: Side, connection: ConfiguredConnector) => {
        try {
          return await testConnection(side, { ...connection });
        } catch (error) {
          errors.push({ side, error });
          return undefined;
        }
      };
      const probes = await Promise.all([testEndpoint("sources", source), testEndpoint("sinks", sink)]);
      return { source: probes[0], sink: probes[1], errors, bundleText };
    },
    onSuccess: (checkResult) => {
      if ([checkResult.source, checkResult.sink].every((probe) => probe && !needsReview(probe)))
        create.mutate();
    },
  });
  const create = useMutation({
    mutationFn: async () => {
      await importBundle(bundleText, false);
      try {
        await startWorkflow(id);
        return { id, startError: undefined };
      } catch (error) {
        return { id, startError: asProblem(error) };
      }
    },
    onSuccess: async (result) => {
      await Promise.all(
        ["workflows", "sources", "sinks"].map((key) => client.invalidateQueries({ queryKey: [key] })),
      );
      if (result.startError) return;
      notifications.show({ message: text.created(result.id) });
      await navigate({ to: "/workflows/$id", params: { id: result.id } });
    },
  });
  const checked = check.data?.bundleText === bundleText ? check.data : undefined;
  const passed = checked?.source?.ok === true && checked.sink?.ok === true;
  const problems = problemsOf(checked);
  const result = create.data;
  return (
    <Modal
      // Open only once the fields exist, so that the first one receives focus.
      opened={!isPending}
      onClose={onClose}
      title={template.title}
      size="xl"
      // Clicking outside must not discard the input.
      closeOnClickOutside={false}
      closeButtonProps={{ "aria-label": base.action.close }}
    >
      <form
        noValidate
        onSubmit={(event) => {
          event.preventDefault();
          if (passed) create.mutate();
          else check.mutate();
        }}
      >
        <Stack gap="md">
          <Text size="sm" c="dimmed">
            {template.hint}
          </Text>
          {unavailable && connectors.length > 0 && (
            <Alert color="yellow" title={text.notBuilt(unavailable.type)} />
          )}
          <TextInput
            label={text.name}
            description={<NewId id={id} />}
            required
            autoComplete="off"
            value={name}
            onChange={(event) => setName(event.currentTarget.value)}
          />
          <ConnectorForm
            title={text.from}
            side="sources"
            choice={template.source}
            connectors={connectors}
            problems={problems}
            value={source}
            onChange={setSource}
          />
          <ConnectorForm
            title={text.to}
            side="sinks"
            choice={template.sink}
            connectors={connectors}
            problems={problems}
            value={sink}
            onChange={setSink}
          />
          <Problems title={text.fixErrors} problems={problems} onNavigate={focusField} />
          {checked?.errors
            .filter(({ error }) => asProblem(error).errors.length === 0)
            .map(({ side, error }) => (
              <ErrorAlert key={side} error={error} />
            ))}
          {checked?.source && checked.sink && !result && [checked.source, checked.sink].some(needsReview) && (
            <CheckResults source={checked.source} sink={checked.sink} autoFocus />
          )}
          {create.error && <ErrorAlert error={create.error} />}
          {result?.startError && (
            <>
              <Text size="sm">
                {text.notStarted(result.id)}{" "}
                <LinkAnchor to="/workflows/$id" params={{ id: result.id }}>
                  {text.open}
                </LinkAnchor>
              </Text>
              <ErrorAlert error={result.startError} />
            </>
          )}
          <Group justify="flex-end" gap="xs">
            <Button variant="default" onClick={onClose}>
              {base.action.cancel}
            </Button>
            {!result && (
              <Button type="submit" loading={check.isPending || create.isPending}>
                {passed ? text.startAnyway : text.check}
              </Button>
            )}
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}
