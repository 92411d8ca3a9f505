import { useState, type ReactNode } from "react";
import { text } from "../text/en";

interface Props {
  readonly label?: string;
  readonly defaultOpen?: boolean;
  readonly children: ReactNode;
}

/** Content that few users need. It is rendered, and loads its data, only while it is open. */
export function Disclosure({ label = text.details, defaultOpen = false, children }: Props) {
  const [isOpen, setOpen] = useState(defaultOpen);
  return (
    <details className="disclosure" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{label}</summary>
      {isOpen && children}
    </details>
  );
}
