import { useQuery } from "@tanstack/react-query";
import { alertsQuery } from "../../api/alerts";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { alertsText } from "../../text/alerts";
import { AlertRules } from "./AlertRules";
import { AlertTable } from "./AlertTable";
import { NotificationHistory } from "./NotificationHistory";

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
      <NotificationHistory />
      <AlertRules />
    </Page>
  );
}
