import { Anchor, Code } from "@mantine/core";
import { useContext } from "react";
import { below } from "../format/place";
import { Said } from "../parts/Said";
import { FormContext } from "./Field";
import { focusField } from "./focus";

/** A server message in which each configuration key links to its form field. */
export function Keys({ pointer, children }: { pointer: string; children: string }) {
  const { properties = {} } = useContext(FormContext).root;
  return (
    <Said
      code={(part, at) =>
        Object.hasOwn(properties, part) ? (
          <Anchor
            key={at}
            component="button"
            type="button"
            inherit
            underline="always"
            onClick={() => focusField(below(pointer, part))}
          >
            <Code>{part}</Code>
          </Anchor>
        ) : (
          <Code key={at}>{part}</Code>
        )
      }
    >
      {children}
    </Said>
  );
}
