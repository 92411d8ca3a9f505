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
import { Ago, At } from "../../components/Time";
import { text } from "../../text/en";
import { profileText } from "../../text/users";
import { TokenDialog } from "./TokenDialog";

const words = profileText.tokens;
const route = getRouteApi("/inside/profile");

/** The current user's API tokens. Administrators can see everyone's. */
export function Tokens() {
  const me = useMe();
  const { tokens: whose } = route.useSearch();
  const navigate = route.useNavigate();
  const query = useQuery(tokensQuery);
  const [making, setMaking] = useState(false);
  const [revoked, setRevoked] = useState<Token>();
  const all = whose === "all" && me.role === "Administrator";
  return (
    <Paper withBorder p="md" component="section" aria-label={words.title}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2}>{words.title}</Title>
          <Group gap="xs">
            {me.role === "Administrator" && (
              <SegmentedControl
                size="xs"
                aria-label={words.whose}
                value={all ? "all" : "mine"}
                onChange={(value) =>
                  void navigate({ search: value === "all" ? { tokens: "all" } : {}, replace: true })
                }
                data={[
                  { value: "mine", label: words.mine },
                  { value: "all", label: words.all },
                ]}
              />
            )}
            <Button leftSection={<IconPlus size={16} aria-hidden />} onClick={() => setMaking(true)}>
              {words.add}
            </Button>
          </Group>
        </Group>
        <Text size="sm" c="dimmed" maw={640}>
          {words.hint}
        </Text>
        <Loaded query={query}>
          {({ data }) => (
            <TokenTable
              tokens={data.filter((token) => all || token.user === me.username)}
              owners={all}
              onRevoke={setRevoked}
            />
          )}
        </Loaded>
      </Stack>
      {making && <TokenDialog onClose={() => setMaking(false)} />}
      {revoked && <RevokeDialog token={revoked} onClose={() => setRevoked(undefined)} />}
    </Paper>
  );
}

function TokenTable({
  tokens,
  owners,
  onRevoke,
}: {
  tokens: readonly Token[];
  owners: boolean;
  onRevoke: (token: Token) => void;
}) {
  if (tokens.length === 0) return <Empty title={text.state.none(words.one)}>{words.none}</Empty>;
  const owner: Column<Token> = { key: "owner", label: words.owner, cell: (token) => token.user };
  const columns: Column<Token>[] = [
    {
      key: "name",
      label: words.name,
      cell: (token) => (
        <Text span size="sm" fw={600}>
          {token.name}
        </Text>
      ),
    },
    ...(owners ? [owner] : []),
    { key: "role", label: words.role, plain: true, cell: (token) => token.role },
    { key: "scopes", label: words.scopes, cell: areasOf },
    { key: "made", label: words.made, cell: (token) => <Ago ms={token.created_at} /> },
    { key: "until", label: words.until, cell: (token) => <End token={token} /> },
    {
      key: "revoke",
      label: words.revoke,
      quiet: true,
      end: true,
      cell: (token) => (
        <Button
          size="xs"
          variant="default"
          aria-label={words.revokeOf(token.name)}
          onClick={() => onRevoke(token)}
        >
          {words.revoke}
        </Button>
      ),
    },
  ];
  return <StackTable label={words.title} rows={tokens} columns={columns} rowKey={(token) => token.id} />;
}

function areasOf({ scopes }: Token) {
  const labels: Readonly<Record<string, string>> = words.areas;
  return scopes?.map((scope) => labels[scope] ?? scope).join(", ") ?? words.everything;
}

function End({ token }: { token: Token }) {
  const now = useNow();
  if (!token.expires_at) return words.never;
  if (Date.parse(token.expires_at) <= now) return words.ended;
  return <At ms={token.expires_at} />;
}

function RevokeDialog({ token, onClose }: { token: Token; onClose: () => void }) {
  const client = useQueryClient();
  const revoke = useMutation({
    mutationFn: () => revokeToken(token.id),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: tokensQuery.queryKey });
      notifications.show({ message: words.revoked(token.name), color: "teal" });
      onClose();
    },
  });
  return (
    <Confirm
      danger
      title={words.revokeTitle(token.name)}
      submit={words.revoke}
      pending={revoke.isPending}
      error={revoke.error}
      onConfirm={() => revoke.mutate()}
      onClose={onClose}
    >
      {words.revokeHint(token.user, token.role)}
    </Confirm>
  );
}
