import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense } from "react";
import { connectionQuery } from "../../api/connections";
import type { LoadedWorkflow } from "../../api/workflows";
import { Loading } from "../../components/Loaded";
import { graphOf } from "../../editor/graph";
import type { JsonObject } from "../../format/exact";
import { editorText } from "../../text/editor";
import { Text } from "@mantine/core";
import { entryPoint } from "../workflow/entry-point";
import type { Sample } from "./sample";

const SendTestMessage = lazy(async () => ({
  default: (await import("../workflow/SourceEndpoints")).SendTestMessage,
}));

/** The endpoint of a push source. It accepts messages only once the workflow is live. */
export function TestMessagePanel({
  loaded,
  source,
  unsaved,
  autoFocus,
  sample,
  onSent,
}: {
  loaded: LoadedWorkflow | undefined;
  source: string;
  /** The source, if it exists only in the draft. */
  unsaved: JsonObject | undefined;
  autoFocus: boolean;
  /** The preview sample. If the user entered it, it becomes the default test message. */
  sample: Sample;
  onSent: (body: string) => void;
}) {
  const { data } = useQuery({ ...connectionQuery("sources", source), enabled: !unsaved });
  const document = unsaved ?? data?.document;
  const entry = document && entryPoint(document);
  if (!entry) return null;
  const isLive = loaded && graphOf(loaded.document).nodes.some((node) => node.ref_id === source);
  if (!isLive) return <Text size="sm">{editorText.connection.notLive}</Text>;
  const initialProps = sample.origin === "mock" ? {} : { initialBody: sample.payload };
  return (
    <Suspense fallback={<Loading />}>
      <SendTestMessage
        workflow={loaded.view}
        entry={entry}
        autoFocus={autoFocus}
        {...initialProps}
        onSent={onSent}
      />
    </Suspense>
  );
}
