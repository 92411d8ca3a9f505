import { Button, Group, Loader, Stack, Text } from "@mantine/core";
import { IconFileSpreadsheet } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { previewQuery, uploadsQuery, type FilePreview } from "../../../../api/uploads";
import { ErrorAlert } from "../../../../components/ErrorAlert";
import { Loaded } from "../../../../components/Loaded";
import { freeId, idOf } from "../../../../format/id";
import type { Schema } from "../../../../forms/schema";
import { fileText as text } from "../../../../text/files";
import { workflowText } from "../../../../text/workflows";
import { ConnectorForm } from "../ConnectorForm";
import { firstAvailable, type SelectedConnector, type WizardProps } from "../templates";
import { useLaunch } from "../useLaunch";
import { LaunchForm, NameInput, WizardDialog } from "../WizardDialog";
import classes from "../wizard.module.css";
import { DialectFields } from "./DialectFields";
import { FilePicker } from "./FilePicker";
import { PreviewNotices } from "./PreviewNotices";
import { PreviewTable } from "./PreviewTable";
import { fileSource, isHeaderInDoubt, tableNameOf, type ChosenFile, type FileSettings } from "./source";
import { checkTable } from "./target";

const TABLE_POINTER = "/sinks/config/table";

/** Takes a file, shows the table that it makes, and loads it into a database. */
export function FileWizard(props: WizardProps) {
  const { template, connectors, onClose } = props;
  const uploads = useQuery(uploadsQuery);
  const [file, setFile] = useState<ChosenFile>();
  // The connection is kept when the user changes the file.
  const [target, setTarget] = useState(() => firstAvailable(template.sink, connectors));
  return (
    <WizardDialog title={template.title} size={file ? 1360 : 760} onClose={onClose}>
      {file ? (
        <FileForm
          {...props}
          file={file}
          target={target}
          onTarget={setTarget}
          onBack={() => setFile(undefined)}
        />
      ) : (
        <Loaded query={uploads}>{(list) => <FilePicker uploads={list} onChoose={setFile} />}</Loaded>
      )}
    </WizardDialog>
  );
}

interface FileFormProps extends WizardProps {
  readonly file: ChosenFile;
  readonly target: SelectedConnector;
  readonly onTarget: (target: SelectedConnector) => void;
  readonly onBack: () => void;
}

function FileForm({ template, connectors, taken, file, target, onTarget, onBack, onClose }: FileFormProps) {
  const [settings, setSettings] = useState<FileSettings>({});
  const [tableInput, setTable] = useState(() => tableNameOf(file.name));
  const [nameInput, setName] = useState<string>();
  // The list grows by this workflow while the dialog is still open.
  const [takenBefore] = useState(taken);
  const source = fileSource(file, settings);
  const query = useQuery(previewQuery(source));
  const preview = query.data;

  const table = tableInput.trim();
  const name = nameInput ?? freeId(takenBefore, idOf(`load-${table}`));
  const id = idOf(name) || template.name;
  const connector = connectors.find(({ direction, type }) => direction === "sink" && type === target.type);
  const hasMapping = (connector?.schema as Schema | undefined)?.properties?.["mapping"] !== undefined;
  const sink = { ...target, config: { ...target.config, table, ...(hasMapping ? { mapping: "auto" } : {}) } };
  const launch = useLaunch({
    workflow: { id, name: name.trim() || id },
    source,
    sink,
    copiesTables: true,
    checkTarget: () => checkTable(sink, table, preview?.columns ?? []),
  });

  // On a narrow screen the connection is below the preview, which must be seen first.
  useEffect(() => document.getElementById("/sinks/config/host")?.focus({ preventScroll: true }), []);

  const editing = { settings, onChange: (changes: FileSettings) => setSettings({ ...settings, ...changes }) };
  return (
    <LaunchForm
      launch={launch}
      submit={
        preview?.records ? text.loadRows(preview.records - preview.rejected, preview.records) : text.load
      }
      obstacle={query.isFetching ? text.reading : obstacleOf(preview, settings, table)}
      onClose={onClose}
    >
      <div className={classes["columns"]} data-preview>
        <Stack gap="sm" aria-busy={query.isFetching}>
          <Group gap="xs">
            {query.isFetching ? <Loader size={24} /> : <IconFileSpreadsheet size={24} aria-hidden />}
            <Text fw={600} style={{ overflowWrap: "anywhere" }}>
              {file.name}
            </Text>
            <Text size="sm" c="dimmed" mr="auto">
              {preview?.dialect && text.size(preview.records, preview.columns.length)}
            </Text>
            {Object.keys(settings).length > 0 && (
              <Button size="xs" variant="subtle" onClick={() => setSettings({})}>
                {text.reset}
              </Button>
            )}
            <Button size="xs" variant="default" onClick={onBack}>
              {text.change}
            </Button>
          </Group>
          {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
          {preview && (
            <>
              <DialectFields preview={preview} {...editing} />
              <PreviewNotices file={file} preview={preview} {...editing} />
              {preview.columns.length > 0 && <PreviewTable preview={preview} {...editing} />}
            </>
          )}
        </Stack>
        <Stack gap="sm">
          <ConnectorForm
            title={workflowText.template.to}
            side="sinks"
            choice={template.sink}
            connectors={connectors}
            problems={launch.problems}
            managedFields={["table", "mapping", "columns"]}
            value={sink}
            onChange={onTarget}
          />
          <NameInput
            id={TABLE_POINTER}
            label={text.table}
            error={launch.problems.find(({ pointer }) => pointer === TABLE_POINTER)?.message}
            value={tableInput}
            onChange={setTable}
          />
          <NameInput label={workflowText.template.workflowName} value={name} onChange={setName} />
        </Stack>
      </div>
    </LaunchForm>
  );
}

function obstacleOf(preview: FilePreview | undefined, settings: FileSettings, table: string) {
  if (!preview || preview.error != null) return text.unreadable;
  if (preview.records === preview.rejected) return text.noRows;
  if (isHeaderInDoubt(preview, settings)) return text.header.undecided;
  return table === "" ? text.unnamed : undefined;
}
