import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { Side } from "../api/connections";
import { listDatasets } from "../api/discovery";
import { parseExact, printExact, type JsonObject } from "../format/exact";
import { discoveryConfigOf, hasAddress } from "./discoveryConfig";

/** Lists a connection's tables on request only, so that an incomplete form never contacts a server. */
export function useListing(side: Side, document: JsonObject) {
  const currentConfig = printExact(discoveryConfigOf(side, document));
  const [submittedConfig, setSubmittedConfig] = useState<string>();
  const query = useQuery({
    queryKey: ["discovery", side, submittedConfig],
    queryFn: () => listDatasets(side, parseExact(submittedConfig ?? "") as JsonObject),
    enabled: submittedConfig !== undefined,
    retry: false,
    staleTime: Infinity,
  });
  return {
    query,
    /** The configuration that the list was loaded with. */
    listedConfig: submittedConfig,
    hasAddress: hasAddress(document),
    /** The configuration has changed since then. */
    isStale: submittedConfig !== undefined && submittedConfig !== currentConfig,
    load: () => {
      if (submittedConfig === currentConfig) void query.refetch();
      else setSubmittedConfig(currentConfig);
    },
  };
}

export type Listing = ReturnType<typeof useListing>;
