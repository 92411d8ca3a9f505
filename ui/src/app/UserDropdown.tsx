import { Divider, NavLink, Popover, SegmentedControl, Text, useMantineColorScheme } from "@mantine/core";
import { IconLogout, IconUser } from "@tabler/icons-react";
import { Link, useNavigate } from "@tanstack/react-router";
import { text } from "../text/en";
import { useZone } from "./clock";
import { useLogOut } from "./session";

/** The theme, the time zone and the account links. */
export function UserDropdown({ onNavigate }: { onNavigate: () => void }) {
  const logOut = useLogOut();
  const navigate = useNavigate();
  const { colorScheme, setColorScheme } = useMantineColorScheme();
  const { zone, setZone } = useZone();
  return (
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
        onClick={onNavigate}
      />
      <NavLink
        component="button"
        type="button"
        label={text.nav.logOut}
        leftSection={<IconLogout size={16} aria-hidden />}
        onClick={() => void logOut().then(() => navigate({ to: "/login" }))}
      />
    </Popover.Dropdown>
  );
}
