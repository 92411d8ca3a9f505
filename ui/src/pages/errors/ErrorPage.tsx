import { Code, Stack, Text, Title } from "@mantine/core";
import { useParams } from "@tanstack/react-router";
import { Empty } from "../../components/Empty";
import { Page } from "../../components/Page";
import { errorText } from "../../text/errors";
import { blocks, errorPage } from "./pages";

/** The built-in documentation page for an error code. */
export function ErrorPage() {
  const { code } = useParams({ from: "/inside/errors/$code" });
  const page = errorPage(code);
  if (page === undefined) {
    return (
      <Page title={code}>
        <Empty title={errorText.missing}>{errorText.missingHint}</Empty>
      </Page>
    );
  }
  const [title, ...rest] = blocks(page);
  return (
    <Page title={title?.text ?? code}>
      <Stack gap="sm" maw={720}>
        {rest.map(({ depth, text }) =>
          depth > 0 ? (
            <Title key={text} order={2}>
              {text}
            </Title>
          ) : (
            <Text key={text}>
              {text
                .split("`")
                .map((part, index) => (index % 2 === 1 ? <Code key={index}>{part}</Code> : part))}
            </Text>
          ),
        )}
      </Stack>
    </Page>
  );
}
