import { useQuery } from "@tanstack/react-query";
import { alertsQuery } from "../../api/alerts";
import { Empty } from "../../parts/Empty";
import { Loaded } from "../../parts/Loaded";
import { Page } from "../../parts/Page";
import { alertsText } from "../../text/alerts";
import { AlertTable } from "./AlertTable";
import { Notices } from "./Notices";

/** Active alerts and notification history. */
export function AlertsPage() {
  const query = useQuery(alertsQuery);
  return (
    <Page title={alertsText.title}>
      <Loaded query={query}>
        {({ data }) =>
          data.length === 0 ? (
            <Empty title={alertsText.emptyTitle}>{alertsText.emptyHint}</Empty>
          ) : (
            <AlertTable alerts={data} />
          )
        }
      </Loaded>
      <Notices />
    </Page>
  );
}
