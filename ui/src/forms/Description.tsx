import { Anchor } from "@mantine/core";
import { useState } from "react";
import { ServerMessage } from "../components/ServerMessage";
import { connectionText as text } from "../text/connections";
import { firstLine } from "./firstLine";

/** A line of help, with a link that shows the rest. Backticks are rendered as code. */
export function Description({ children }: { children: string }) {
  const [isWhole, setWhole] = useState(false);
  const whole = children.replaceAll(/\s+/g, " ").trim();
  const line = firstLine(whole);
  if (line === whole) return <ServerMessage>{whole}</ServerMessage>;

  return (
    <>
      <ServerMessage>{isWhole ? whole : line}</ServerMessage>{" "}
      <Anchor
        component="button"
        type="button"
        inherit
        aria-expanded={isWhole}
        onClick={() => setWhole(!isWhole)}
      >
        {isWhole ? text.help.less : text.help.more}
      </Anchor>
    </>
  );
}
