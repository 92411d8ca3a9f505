import { Button, Group, Paper, SegmentedControl, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { getRouteApi } from "@tanstack/react-router";
import { useState } from "react";
import { revokeToken, tokensQuery, type Token } from "../../api/users";
import { useNow } from "../../app/clock";
import { useMe } from "../../app/session";
import { Confirm } from "../../components/Confirm";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago, Timestamp } from "../../components/Time";
import { text } from "../../text/en";
import { profileText } from "../../text/users";
import { TokenDialog } from "./TokenDialog";

const strings = profileText.tokens;
const route = getRouteApi("/inside/profile");

/** The current user's API tokens. Administrators can see everyone's. */
export function Tokens() {
  const me = useMe();
  const { tokens: tokenScope } = route.useSearch();
  const navigate = route.useNavigate();
  const query = useQuery(tokensQuery);
  const [isCreating, setCreating] = useState(false);
  const [revoked, setRevoked] = useState<Token>();
  const all = tokenScope === "all" && me.role === "Administrator";
  return (
    <Paper withBorder p="md" component="section" aria-label={strings.title}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2}>{strings.title}</Title>
          <Group gap="xs">
            {me.role === "Administrator" && (
              <SegmentedControl
                size="xs"
                aria-label={strings.ownerFilter}
                value={all ? "all" : "mine"}
                onChange={(value) =>
                  void navigate({ search: value === "all" ? { tokens: "all" } : {}, replace: true })
                }
                data={[
                  { value: "mine", label: strings.mine },
                  { value: "all", label: strings.all },
                ]}
              />
            )}
            <Button leftSection={<IconPlus size={16} aria-hidden />} onClick={() => setCreating(true)}>
              {strings.add}
            </Button>
          </Group>
        </Group>
        <Text size="sm" c="dimmed" maw={640}>
          {strings.hint}
        </Text>
        <Loaded query={query}>
          {({ data }) => (
            <TokenTable
              tokens={data.filter((token) => all || token.user === me.username)}
              showOwner={all}
              onRevoke={setRevoked}
            />
          )}
        </Loaded>
      </Stack>
      {isCreating && <TokenDialog onClose={() => setCreating(false)} />}
      {revoked && <RevokeDialog token={revoked} onClose={() => setRevoked(undefined)} />}
    </Paper>
  );
}

function TokenTable({
  tokens,
  showOwner,
  onRevoke,
}: {
  tokens: readonly Token[];
  showOwner: boolean;
  onRevoke: (token: Token) => void;
}) {
  if (tokens.length === 0)
    return <Empty title={text.state.none(strings.singular)}>{strings.emptyHint}</Empty>;
  const owner: Column<Token> = { key: "owner", label: strings.owner, cell: (token) => token.user };
  const columns: Column<Token>[] = [
    {
      key: "name",
      label: strings.name,
      cell: (token) => (
        <Text span size="sm" fw={600}>
          {token.name}
        </Text>
      ),
    },
    ...(showOwner ? [owner] : []),
    { key: "role", label: strings.role, hideLabel: true, cell: (token) => token.role },
    { key: "scopes", label: strings.scopes, cell: scopesOf },
    { key: "made", label: strings.created, cell: (token) => <Ago ms={token.created_at} /> },
    { key: "until", label: strings.expires, cell: (token) => <Expiry token={token} /> },
    {
      key: "revoke",
      label: strings.revoke,
      hideHeader: true,
      alignEnd: true,
      cell: (token) => (
        <Button
          size="xs"
          variant="default"
          aria-label={strings.revokeLabel(token.name)}
          onClick={() => onRevoke(token)}
        >
          {strings.revoke}
        </Button>
      ),
    },
  ];
  return <StackTable label={strings.title} rows={tokens} columns={columns} rowKey={(token) => token.id} />;
}

function scopesOf({ scopes }: Token) {
  const labels: Readonly<Record<string, string>> = strings.scopeLabels;
  return scopes?.map((scope) => labels[scope] ?? scope).join(", ") ?? strings.allScopes;
}

function Expiry({ token }: { token: Token }) {
  const now = useNow();
  if (!token.expires_at) return strings.never;
  if (Date.parse(token.expires_at) <= now) return strings.expired;
  return <Timestamp ms={token.expires_at} />;
}

function RevokeDialog({ token, onClose }: { token: Token; onClose: () => void }) {
  const client = useQueryClient();
  const revoke = useMutation({
    mutationFn: () => revokeToken(token.id),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: tokensQuery.queryKey });
      notifications.show({ message: strings.revoked(token.name), color: "teal" });
      onClose();
    },
  });
  return (
    <Confirm
      danger
      title={strings.revokeTitle(token.name)}
      submit={strings.revoke}
      pending={revoke.isPending}
      error={revoke.error}
      onConfirm={() => revoke.mutate()}
      onClose={onClose}
    >
      {strings.revokeHint(token.user, token.role)}
    </Confirm>
  );
}
