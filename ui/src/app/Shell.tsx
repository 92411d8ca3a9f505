import { Alert, Anchor, Burger, Group, NavLink } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { IconPlugConnectedX } from "@tabler/icons-react";
import { useQueryClient } from "@tanstack/react-query";
import { Link, Outlet, useRouterState } from "@tanstack/react-router";
import { useEffect, useRef } from "react";
import { formatDuration } from "../format/time";
import { text } from "../text/en";
import { Brand } from "./Brand";
import { useNow } from "./clock";
import { GlobalShortcuts } from "./GlobalShortcuts";
import { openStream, useLive } from "./live";
import { navigationSections } from "./pages";
import { useCan } from "./session";
import { UserMenu } from "./UserMenu";

/** The layout around every page: navigation, user menu and connection status. */
export function Shell() {
  const [open, menu] = useDisclosure(false);
  const path = useRouterState({ select: (state) => state.location.pathname });
  const can = useCan();
  useEffect(openStream, []);
  // The editor needs the space, so the navigation collapses behind its button.
  const isEditor = /^\/workflows\/[^/]+\/edit$/.test(path);
  return (
    <div className="shell" data-navigation={open ? "open" : isEditor ? "closed" : "auto"}>
      <Anchor href="#content" className="skip">
        {text.skipToContent}
      </Anchor>
      <header>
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
      </header>
      <nav aria-label={text.nav.menu}>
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
      </nav>
      <main id="content" tabIndex={-1}>
        <DisconnectedBanner />
        <Outlet />
      </main>
    </div>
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
