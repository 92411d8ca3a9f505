import { Anchor, Code } from "@mantine/core";
import { useContext } from "react";
import { childPointer } from "../format/jsonLocation";
import { ServerMessage } from "../components/ServerMessage";
import { FormContext } from "./Field";
import { focusField } from "./focus";

/** A server message in which each configuration key links to its form field. */
export function MessageWithKeyLinks({ pointer, children }: { pointer: string; children: string }) {
  const { properties = {} } = useContext(FormContext).root;
  return (
    <ServerMessage
      code={(part, index) =>
        Object.hasOwn(properties, part) ? (
          <Anchor
            key={index}
            component="button"
            type="button"
            inherit
            underline="always"
            onClick={() => focusField(childPointer(pointer, part))}
          >
            <Code>{part}</Code>
          </Anchor>
        ) : (
          <Code key={index}>{part}</Code>
        )
      }
    >
      {children}
    </ServerMessage>
  );
}
