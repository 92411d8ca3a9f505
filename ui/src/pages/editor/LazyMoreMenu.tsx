import { ActionIcon } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import { lazy, startTransition, Suspense, useState, type ComponentProps } from "react";
import { editorText } from "../../text/editor";

const MoreMenu = lazy(async () => ({ default: (await import("./MoreMenu")).MoreMenu }));

const button = (
  props: Pick<ComponentProps<"button">, "aria-haspopup" | "aria-expanded" | "autoFocus" | "onClick">,
) => (
  <ActionIcon variant="default" size="lg" aria-label={editorText.tool.more} {...props}>
    <IconDots size={18} />
  </ActionIcon>
);

/** Downloads the menu on the first click. The transition keeps its button in place until then. */
export function LazyMoreMenu(props: Omit<ComponentProps<typeof MoreMenu>, "button">) {
  const [wasClicked, setClicked] = useState(false);
  const onClick = () => startTransition(() => setClicked(true));
  return (
    <Suspense>
      {wasClicked ? (
        <MoreMenu {...props} button={button({ autoFocus: true })} />
      ) : (
        button({ "aria-haspopup": "menu", "aria-expanded": false, onClick })
      )}
    </Suspense>
  );
}
