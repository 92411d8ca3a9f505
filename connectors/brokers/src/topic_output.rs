//! The topics or subjects that a sink writes, which its workflow must not read.

use hermod_connectors_kit::text::template::TopicNameTemplate;
use hermod_sdk::{
    Message,
    internal::{DatasetName, InputPattern, OutputRole, SinkOutput},
};

#[derive(Clone)]
pub(crate) struct TopicOutput {
    /// Where messages go. `None` if the sink only hosts a remote buffer.
    template: Option<TopicNameTemplate>,
    /// A topic for Hermod's own use: committed offsets, or the remote buffer.
    internal: Option<String>,
}

impl TopicOutput {
    pub(crate) fn new(template: &str, role: OutputRole, internal: Option<String>) -> Self {
        let template = match role {
            OutputRole::Messages => TopicNameTemplate::parse(template).ok(),
            OutputRole::DeadLetters => {
                TopicNameTemplate::parse(&template.replace("{table}", "dead_letters")).ok()
            }
            OutputRole::Buffer => None,
        };
        Self { template, internal }
    }
}

impl SinkOutput for TopicOutput {
    fn owns(&self, dataset: &DatasetName, input: &dyn InputPattern) -> bool {
        let topic = &*dataset.name;
        self.internal.as_deref() == Some(topic)
            || self.template.as_ref().is_some_and(|template| {
                template.fixed() == Some(topic)
                    || original_topic(template, topic)
                        .is_some_and(|original| input.selects(&DatasetName::new(original)))
            })
    }

    fn destination(&self, message: &Message) -> Option<DatasetName> {
        let template = self
            .template
            .as_ref()
            .filter(|template| template.fixed().is_none())?;
        template.render(message, "topic").ok().map(DatasetName::new)
    }

    fn is_routed_by_content(&self) -> bool {
        self.template
            .as_ref()
            .is_some_and(|template| template.text().contains("{key}"))
    }
}

/// Returns the other topic whose messages a template such as `copy.{table}` sends to `topic`.
fn original_topic<'a>(template: &TopicNameTemplate, topic: &'a str) -> Option<&'a str> {
    let (prefix, suffix) = template.text().split_once("{table}")?;
    let original = topic.strip_prefix(prefix)?.strip_suffix(suffix)?;
    (!original.is_empty() && original != topic).then_some(original)
}
