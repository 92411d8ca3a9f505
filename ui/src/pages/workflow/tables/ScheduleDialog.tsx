import { Checkbox, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { saveEdit, workflowQuery, type LoadedWorkflow } from "../../../api/workflows";
import { printExact } from "../../../format/exact";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { FormDialog } from "../../../components/FormDialog";
import { tablesText } from "../../../text/tables";
import { scheduleOf, withSchedule } from "./state";

const text = tablesText.schedule;

/** Edits the schedule on which a workflow's tables are verified. */
export function ScheduleDialog({ loaded, onClose }: { loaded: LoadedWorkflow; onClose: () => void }) {
  // D2: the save is based on the version that was open when the dialog was.
  const [base] = useState(loaded);
  const [schedule, setSchedule] = useState(() => scheduleOf(loaded.document));
  const client = useQueryClient();
  const { id } = base.view;
  const save = useMutation({
    mutationFn: () =>
      saveEdit({
        id,
        base: base.text,
        text: printExact(withSchedule(base.document, schedule)),
        etag: base.etag,
        message: text.versionMessage,
      }),
    onSuccess: (saved) => {
      client.setQueryData(workflowQuery(id).queryKey, saved);
      notifications.show({ message: text.saved });
      onClose();
    },
  });
  return (
    <FormDialog
      title={text.title}
      submit={text.save}
      pending={save.isPending}
      onSubmit={() => save.mutate()}
      onClose={onClose}
    >
      <TextInput
        label={text.cron}
        description={text.cronHint}
        value={schedule.cron}
        data-autofocus
        onChange={(event) => setSchedule({ ...schedule, cron: event.currentTarget.value })}
      />
      <TextInput
        label={text.zone}
        description={text.zoneHint}
        value={schedule.zone}
        onChange={(event) => setSchedule({ ...schedule, zone: event.currentTarget.value })}
      />
      <Checkbox
        label={text.repair}
        checked={schedule.repair}
        onChange={(event) => setSchedule({ ...schedule, repair: event.currentTarget.checked })}
      />
      <Text size="sm" c="dimmed">
        {text.effect}
      </Text>
      {save.error && <ErrorAlert error={save.error} />}
    </FormDialog>
  );
}
