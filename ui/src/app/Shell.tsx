import {
  Alert,
  Anchor,
  AppShell,
  Burger,
  Divider,
  Group,
  NavLink,
  Popover,
  SegmentedControl,
  Text,
  UnstyledButton,
  VisuallyHidden,
  useMantineColorScheme,
} from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { IconLogout, IconPlugConnectedX, IconUser } from "@tabler/icons-react";
import { useQueryClient } from "@tanstack/react-query";
import { Link, Outlet, useNavigate, useRouterState } from "@tanstack/react-router";
import { useEffect, useRef, useState } from "react";
import { formatDuration } from "../format/time";
import { text } from "../text/en";
import { Brand } from "./Brand";
import { useNow, useZone } from "./clock";
import { GlobalShortcuts } from "./GlobalShortcuts";
import { openStream, useLive } from "./live";
import { navigationSections } from "./pages";
import { useLogOut, useCan, useMe } from "./session";

/** The layout around every page: navigation, user menu and connection status. */
export function Shell() {
  const [open, menu] = useDisclosure(false);
  const path = useRouterState({ select: (state) => state.location.pathname });
  const can = useCan();
  useEffect(openStream, []);
  // The editor needs the space, so the navigation collapses behind its button.
  const isEditor = /^\/workflows\/[^/]+\/edit$/.test(path);
  return (
    <AppShell
      header={{ height: 52 }}
      navbar={{ width: 208, breakpoint: "sm", collapsed: { mobile: !open, desktop: isEditor && !open } }}
      padding={{ base: "sm", sm: "lg" }}
    >
      <Anchor href="#content" className="skip">
        {text.skipToContent}
      </Anchor>
      <AppShell.Header>
        <Group h="100%" px="md" justify="space-between" wrap="nowrap">
          <Group gap="xs" wrap="nowrap">
            <Burger
              opened={open}
              onClick={menu.toggle}
              {...(isEditor ? {} : { hiddenFrom: "sm" })}
              size="sm"
              aria-label={text.nav.menu}
            />
            <Brand />
          </Group>
          <Group gap="sm" wrap="nowrap">
            <GlobalShortcuts />
            <UserMenu />
          </Group>
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" aria-label={text.nav.menu} style={{ overflowY: "auto" }}>
        {navigationSections(can).map(({ heading, pages }) => (
          <div key={heading}>
            {heading !== "" && <div className="nav-section">{heading}</div>}
            {pages.map(({ to, label, icon: Icon }) => (
              <NavLink
                key={to}
                component={Link}
                to={to}
                label={label}
                active={to === "/" ? path === "/" : path === to || path.startsWith(`${to}/`)}
                leftSection={<Icon size={18} stroke={1.6} aria-hidden />}
                onClick={menu.close}
              />
            ))}
          </div>
        ))}
      </AppShell.Navbar>
      <AppShell.Main id="content" tabIndex={-1}>
        <DisconnectedBanner />
        <Outlet />
      </AppShell.Main>
    </AppShell>
  );
}

/** Reports a lost connection within three seconds, and shows how stale the data is. */
function DisconnectedBanner() {
  const lostAtMs = useLive((live) => live.disconnectedAtMs);
  const now = useNow();
  const client = useQueryClient();
  const isLost = lostAtMs !== undefined;
  const wasLost = useRef(isLost);
  useEffect(() => {
    // Updates were missed while disconnected.
    if (wasLost.current && !isLost) void client.invalidateQueries();
    wasLost.current = isLost;
  }, [client, isLost]);
  return (
    <div role="status" aria-live="polite">
      {lostAtMs !== undefined && (
        <Alert color="yellow" icon={<IconPlugConnectedX />} mb="md" p="xs" data-testid="lost">
          {text.live.disconnected(formatDuration(now - lostAtMs))}
        </Alert>
      )}
    </div>
  );
}

function UserMenu() {
  const me = useMe();
  const logOut = useLogOut();
  const navigate = useNavigate();
  const { colorScheme, setColorScheme } = useMantineColorScheme();
  const { zone, setZone } = useZone();
  const [isOpen, setOpen] = useState(false);
  return (
    <Popover opened={isOpen} onChange={setOpen} position="bottom-end" width={260} trapFocus returnFocus>
      <Popover.Target>
        <UnstyledButton onClick={() => setOpen(!isOpen)}>
          <Group gap={8} wrap="nowrap">
            <IconUser size={18} aria-hidden />
            <VisuallyHidden hiddenFrom="xs">
              {me.username} {me.role}
            </VisuallyHidden>
            <Text size="sm" visibleFrom="xs">
              {me.username}
            </Text>
            <Text size="xs" c="dimmed" visibleFrom="xs">
              {me.role}
            </Text>
          </Group>
        </UnstyledButton>
      </Popover.Target>
      <Popover.Dropdown p="xs">
        <Text size="xs" c="dimmed">
          {text.theme.label}
        </Text>
        <SegmentedControl
          fullWidth
          size="xs"
          aria-label={text.theme.label}
          value={colorScheme}
          onChange={(value) => setColorScheme(value)}
          data={[
            { value: "auto", label: text.theme.auto },
            { value: "light", label: text.theme.light },
            { value: "dark", label: text.theme.dark },
          ]}
        />
        <Text size="xs" c="dimmed" mt="xs">
          {text.zone.label}
        </Text>
        <SegmentedControl
          fullWidth
          size="xs"
          aria-label={text.zone.label}
          value={zone}
          onChange={(value) => setZone(value)}
          data={[
            { value: "local", label: text.zone.local },
            { value: "UTC", label: text.zone.UTC },
          ]}
        />
        <Divider my="xs" />
        <NavLink
          component={Link}
          to="/profile"
          label={text.nav.profile}
          leftSection={<IconUser size={16} aria-hidden />}
          onClick={() => setOpen(false)}
        />
        <NavLink
          component="button"
          type="button"
          label={text.nav.logOut}
          leftSection={<IconLogout size={16} aria-hidden />}
          onClick={() => void logOut().then(() => navigate({ to: "/login" }))}
        />
      </Popover.Dropdown>
    </Popover>
  );
}
