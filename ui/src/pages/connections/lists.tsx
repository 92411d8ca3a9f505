import { useFilterSearch } from "../../components/listing/useFilterSearch";
import { ConnectionsPage } from "./ConnectionsPage";

export function SourcesPage() {
  return <ConnectionsPage side="sources" search={useFilterSearch("sources")} />;
}

export function SinksPage() {
  return <ConnectionsPage side="sinks" search={useFilterSearch("sinks")} />;
}
