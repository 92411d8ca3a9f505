//! Reads and validates all files before any change is applied.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use hermod_engine::internal::Edition;
use hermod_host::{
    bundle::{self, FileFindingSeverity, ParsedDocument},
    client::{ApiClient, RequestBodyOrigin},
    console::output,
    error::{CommandError, ErrorDetail},
};
use hermod_model::document::{BundleRef, ConnectorRef, StepRef, WorkflowRef};
use hermod_storage::registry::{auxiliary_sinks, lookup_sources, members_of};
use serde_json::{Map, Value};

use super::{
    super::{document, workflow},
    object::{ApplyObject, ApplyObjectKind},
};

/// Reads the given files and the bundles in the given directories.
pub(super) fn read(files: &[PathBuf]) -> Result<Vec<ParsedDocument>, CommandError> {
    let mut paths = Vec::new();
    for file in files {
        if file.is_dir() {
            paths.extend(bundles_in(file)?);
        } else {
            paths.push(file.clone());
        }
    }
    let (mut documents, mut details) = (Vec::new(), Vec::new());
    for path in paths {
        match document::read(&path) {
            Ok(document) => documents.push(document),
            Err(failure) => details.extend(failure.details),
        }
    }
    if details.is_empty() {
        Ok(documents)
    } else {
        Err(document::invalid(details))
    }
}

fn bundles_in(directory: &Path) -> Result<Vec<PathBuf>, CommandError> {
    let invalid = |message: String| {
        let message = format!("`{}`: {message}", directory.display());
        CommandError::new(ErrorCode::Document, message)
            .with_hint("specify a directory that contains bundle files")
    };
    let files = bundle::files_in(directory).map_err(|error| invalid(error.to_string()))?;
    if files.is_empty() {
        return Err(invalid(
            "contains no *.json, *.yaml or *.yml files".to_owned(),
        ));
    }
    Ok(files)
}

/// The desired state: all objects to apply.
pub(super) struct ApplyPlan<'a> {
    objects: Vec<ApplyObject<'a>>,
    /// The sources and sinks that a second workflow's file defines too, although one of the two owns its parts.
    repeated: Vec<RepeatedPart<'a>>,
}

struct RepeatedPart<'a> {
    part: ApplyObject<'a>,
    workflows: [&'a str; 2],
}

impl<'a> ApplyPlan<'a> {
    /// Splits bundles into objects: sources, sinks, and then the workflows that reference them.
    pub(super) fn new(documents: &'a [ParsedDocument]) -> Result<Self, CommandError> {
        let mut objects: Vec<ApplyObject<'_>> = Vec::new();
        let mut details = Vec::new();
        for document in documents {
            match split_bundle(document) {
                Ok(bundle_objects) => objects.extend(bundle_objects),
                Err(failure) => details.extend(failure.details),
            }
        }
        let mut seen: BTreeMap<(ApplyObjectKind, &str), &ApplyObject<'_>> = BTreeMap::new();
        let mut repeated = Vec::new();
        for object in &objects {
            let first = seen.entry((object.kind, object.id)).or_insert(object);
            repeated.extend(RepeatedPart::of(first, object));
            if first.definition() != object.definition() {
                let message = format!(
                    "{} `{}` is defined differently in `{}`",
                    object.kind,
                    object.id,
                    first.document.file.display()
                );
                let finding = object.document.finding_at(
                    FileFindingSeverity::Error,
                    &object.pointer,
                    &message,
                );
                details.push(ErrorDetail::from(&finding));
            }
        }
        if !details.is_empty() {
            return Err(document::invalid(details));
        }
        // The stable sort preserves file order. Sinks come after the sinks that they write through.
        objects.sort_by_key(|object| (object.kind, !members_of(object.members).is_empty()));
        objects.dedup_by_key(|object| (object.kind, object.id));
        Ok(Self { objects, repeated })
    }

    /// Returns the objects in dependency order.
    pub(super) fn objects(&self) -> impl Iterator<Item = &ApplyObject<'a>> {
        self.objects.iter()
    }

    pub(super) fn workflows(&self) -> impl Iterator<Item = &ApplyObject<'a>> {
        self.objects()
            .filter(|object| object.kind == ApplyObjectKind::Workflow)
    }

    pub(super) fn find(&self, kind: ApplyObjectKind, id: &str) -> Option<&ApplyObject<'a>> {
        self.objects()
            .find(|object| object.kind == kind && object.id == id)
    }

    /// Has the server validate each workflow with its sources and sinks, whether they come from
    /// files or already exist.
    pub(super) fn check(&self, client: &ApiClient) -> Result<(), CommandError> {
        let mut details = Vec::new();
        details.extend(self.repeated.iter().filter_map(|it| it.finding(client)));
        for object in self.workflows() {
            let assembled = self.assemble(client, object)?;
            let origins = RequestBodyOrigin::at(object.document, "");
            for problem in workflow::validate(client, &assembled.bundle, &origins)? {
                let finding =
                    assembled.finding(&problem.pointer, &problem.message, problem.warning);
                if problem.warning {
                    output::error_line(finding.text);
                } else {
                    details.push(finding);
                }
            }
        }
        if details.is_empty() {
            return Ok(());
        }
        let failure =
            CommandError::new(ErrorCode::Invalid, ErrorCode::Invalid.title()).with_details(details);
        Err(failure.with_hint("fix the listed errors; nothing was changed"))
    }

    pub(super) fn bundle_of(
        &self,
        client: &ApiClient,
        workflow: &ApplyObject<'a>,
    ) -> Result<Value, CommandError> {
        Ok(self.assemble(client, workflow)?.bundle)
    }

    /// Assembles a bundle from a workflow and everything that it references.
    fn assemble(
        &self,
        client: &ApiClient,
        workflow: &ApplyObject<'a>,
    ) -> Result<AssembledBundle<'a>, CommandError> {
        let mut assembled = AssembledBundle {
            bundle: Value::Null,
            origins: vec![(
                "/workflow".to_owned(),
                workflow.document,
                workflow.pointer.clone(),
            )],
        };
        let mut bundle = Map::new();
        bundle.insert("workflow".to_owned(), workflow.members.clone().into());
        for kind in [ApplyObjectKind::Source, ApplyObjectKind::Sink] {
            let mut parts: Vec<Value> = Vec::new();
            let ids = referenced_ids(workflow.members, kind).into_iter();
            let mut ids: VecDeque<String> = ids.map(str::to_owned).collect();
            while let Some(id) = ids.pop_front() {
                if ConnectorRef::find(&parts, &id).is_some() {
                    continue;
                }
                let bundle_pointer = format!("/{}/{}", kind.collection(), parts.len());
                let members = if let Some(part) = self.find(kind, &id) {
                    assembled
                        .origins
                        .push((bundle_pointer, part.document, part.pointer.clone()));
                    part.definition()
                } else if let Some(existing) = client.find(&[kind.collection(), &id])? {
                    super::object::strip_server_fields(&existing.body)
                } else {
                    continue;
                };
                // A sink may write through other sinks.
                ids.extend(members_of(&members).iter().map(|key| key.id.to_string()));
                parts.push(Value::Object(members));
            }
            bundle.insert(kind.collection().to_owned(), parts.into());
        }

        // The server adds the connections that no file defines.
        let used: BTreeSet<&str> = bundle
            .values()
            .filter_map(Value::as_array)
            .flatten()
            .filter_map(|part| ConnectorRef::from(part).connection())
            .collect();
        let mut connections = Vec::new();
        for part in used
            .into_iter()
            .filter_map(|id| self.find(ApplyObjectKind::Connection, id))
        {
            let pointer = format!("/connections/{}", connections.len());
            assembled
                .origins
                .push((pointer, part.document, part.pointer.clone()));
            connections.push(Value::Object(part.members.clone()));
        }
        if !connections.is_empty() {
            bundle.insert("connections".to_owned(), connections.into());
        }

        assembled.bundle = bundle.into();
        Ok(assembled)
    }
}

impl<'a> RepeatedPart<'a> {
    fn of(first: &ApplyObject<'a>, second: &ApplyObject<'a>) -> Option<Self> {
        let [one, other] =
            [first, second].map(|part| BundleRef::from(&part.document.value).workflow());
        let is_part = matches!(second.kind, ApplyObjectKind::Source | ApplyObjectKind::Sink);
        let is_marked = [first, second]
            .iter()
            .any(|part| ConnectorRef::from(part.members).is_shared());
        let is_owned = [one, other]
            .iter()
            .filter_map(|workflow| workflow.members())
            .any(|workflow| Edition::of_workflow(workflow).owns_inline_parts());

        let workflows = [one.id()?, other.id()?];
        (is_part && is_owned && !is_marked && workflows[0] != workflows[1]).then(|| Self {
            part: second.clone(),
            workflows,
        })
    }

    /// Returns an error, unless the two workflows already share the part.
    fn finding(&self, client: &ApiClient) -> Option<ErrorDetail> {
        let ApplyObject {
            kind,
            id,
            document,
            pointer,
            ..
        } = &self.part;
        let users = self.part.workflows(client).unwrap_or_default();
        if self
            .workflows
            .iter()
            .all(|id| users.iter().any(|user| user == id))
        {
            return None;
        }

        let message = format!(
            "{kind} `{id}` belongs to workflow `{}`. Give this one another ID, or share that one by \
             writing `{{ref: {id}}}` in its place",
            self.workflows[0]
        );
        let finding = document.finding_at(FileFindingSeverity::Error, pointer, &message);
        Some(ErrorDetail::from(&finding))
    }
}

/// An assembled bundle, with the file location of each part.
struct AssembledBundle<'a> {
    bundle: Value,
    origins: Vec<(String, &'a ParsedDocument, String)>,
}

impl AssembledBundle<'_> {
    fn finding(&self, pointer: &str, message: &str, warning: bool) -> ErrorDetail {
        let severity = FileFindingSeverity::new(warning);
        for (bundle_pointer, document, file_pointer) in &self.origins {
            let rest = pointer.strip_prefix(bundle_pointer.as_str());
            if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('/')) {
                let finding =
                    document.finding_at(severity, &format!("{file_pointer}{rest}"), message);
                return ErrorDetail::from(&finding);
            }
        }
        ErrorDetail::at(pointer, format!("{pointer}: {message}"))
    }
}

/// Splits a bundle into its objects.
fn split_bundle(document: &ParsedDocument) -> Result<Vec<ApplyObject<'_>>, CommandError> {
    let members = document::object(document, "")?;
    let mut locations = Vec::new();
    let mut details = Vec::new();
    for (name, value) in members {
        let kind = match name.as_str() {
            "workflow" => {
                locations.push((ApplyObjectKind::Workflow, "/workflow".to_owned()));
                continue;
            }
            "connections" => ApplyObjectKind::Connection,
            "sources" => ApplyObjectKind::Source,
            "sinks" => ApplyObjectKind::Sink,
            _ => {
                let message = "unknown key; a bundle contains only `edition`, `workflow`, `connections`, `sources` and `sinks`";
                details
                    .extend(document::invalid_at(document, &format!("/{name}"), message).details);
                continue;
            }
        };
        if let Some(items) = value.as_array() {
            locations.extend((0..items.len()).map(|index| (kind, format!("/{name}/{index}"))));
        } else {
            let error = document::invalid_at(document, &format!("/{name}"), "must be an array");
            details.extend(error.details);
        }
    }
    let mut objects = Vec::new();
    for (kind, pointer) in locations {
        match (
            document::object(document, &pointer),
            document::id(document, &pointer),
        ) {
            (Ok(members), Ok(id)) => objects.push(ApplyObject {
                kind,
                id,
                members,
                document,
                pointer,
            }),
            (Err(failure), _) | (_, Err(failure)) => details.extend(failure.details),
        }
    }
    if details.is_empty() {
        Ok(objects)
    } else {
        Err(document::invalid(details))
    }
}

/// Returns the unique IDs of the sources or sinks that a workflow references.
fn referenced_ids(workflow: &Map<String, Value>, kind: ApplyObjectKind) -> Vec<&str> {
    let mut ids: Vec<&str> = WorkflowRef::from(workflow)
        .steps_of(&kind.to_string())
        .filter_map(StepRef::ref_id)
        .collect();
    if kind == ApplyObjectKind::Sink {
        ids.extend(auxiliary_sinks(workflow).map(|(_, id)| id));
    }
    if kind == ApplyObjectKind::Source {
        ids.extend(lookup_sources(workflow).map(|(_, id)| id));
    }
    ids.retain(|id| !id.is_empty());
    ids.sort_unstable();
    ids.dedup();
    ids
}
