import { Paper, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import type { ReactNode } from "react";
import { useMe } from "../../app/session";
import { Facts } from "../../components/Facts";
import { Page } from "../../components/Page";
import { profileText } from "../../text/users";
import { PasswordForm } from "./PasswordForm";
import { TwoFactor } from "./TwoFactor";
import { Sessions } from "./Sessions";
import { Tokens } from "./Tokens";

/** The current user's account page. */
export function ProfilePage() {
  const me = useMe();
  const strings = profileText.account;
  return (
    <Page title={profileText.title}>
      <SimpleGrid cols={{ base: 1, md: 2, xl: 3 }}>
        <Section title={strings.title} hint={profileText.roleNote}>
          <Facts
            facts={[
              [strings.username, me.username],
              [strings.fullName, me.full_name || "–"],
              [strings.role, me.role],
            ]}
          />
        </Section>
        <Section title={profileText.password.title} hint={profileText.password.hint}>
          <PasswordForm />
        </Section>
        <Section title={profileText.twoFactor.title} hint={profileText.twoFactor.hint}>
          <TwoFactor />
        </Section>
      </SimpleGrid>
      <Section title={profileText.sessions.title} hint={profileText.sessions.hint}>
        <Sessions />
      </Section>
      <Tokens />
    </Page>
  );
}

function Section({ title, hint, children }: { title: string; hint: string; children: ReactNode }) {
  return (
    <Paper withBorder p="md" component="section" aria-label={title}>
      <Stack gap="sm">
        <Title order={2}>{title}</Title>
        {children}
        <Text size="sm" c="dimmed" maw={640}>
          {hint}
        </Text>
      </Stack>
    </Paper>
  );
}
