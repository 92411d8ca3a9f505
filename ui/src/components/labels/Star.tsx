import { IconStar, IconStarFilled } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { memo } from "react";
import { favoritesQuery, setFavorite } from "../../api/labels";
import type { ResourceKind } from "../../api/lists";
import { useCan } from "../../app/session";
import { labelText as text } from "../../text/labels";
import { ActionButton } from "../Action";
import { ErrorAlert } from "../ErrorAlert";

/** Toggles a favorite for the current user. */
export const Star = memo(function Star({ kind, id }: { kind: ResourceKind; id: string }) {
  const can = useCan()("readFavourites");
  const client = useQueryClient();
  const { data: favorites } = useQuery({ ...favoritesQuery, enabled: can });
  const isOn = favorites?.[kind].includes(id) ?? false;
  const toggle = useMutation({
    mutationFn: (on: boolean) => setFavorite(kind, id, on),
    onSuccess: async () => {
      for (const queryKey of [favoritesQuery.queryKey, [kind]]) await client.invalidateQueries({ queryKey });
    },
  });
  if (!can) return null;
  return (
    <>
      <ActionButton
        operation={isOn ? "unsetFavourite" : "setFavourite"}

        variant="subtle"
        color={isOn ? "yellow" : "gray"}
        size="compact-sm"
        px={5}
        flex="none"
        aria-label={text.favorite(id)}
        aria-pressed={isOn}
        onClick={() => toggle.mutate(!isOn)}
      >
        {isOn ? <IconStarFilled size={16} aria-hidden /> : <IconStar size={16} aria-hidden />}
      </ActionButton>
      {toggle.error && <ErrorAlert error={toggle.error} />}
    </>
  );
});
