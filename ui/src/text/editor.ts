import { plural } from "../format/numbers";

/** What is promised of messages on an edge. */
export const guaranteeText = {
  level: {
    durable: {
      short: "durable",
      long: "The source is told only after the message is synced to this node's disk.",
    },
    replicated: {
      short: "replicated",
      long: "The source is told only after a majority of the servers that keep the buffer has the message.",
    },
    delivered: {
      short: "delivered",
      long: "The source is told only after every sink has confirmed the message, or it is a dead letter on disk.",
    },
  },
  repeats: {
    at_least_once: {
      short: "at least once",
      long: "Nothing is lost; after a crash a message may be there twice.",
    },
    idempotent: {
      short: "once in effect",
      long: "A message that comes again changes nothing: the sink writes by the message's id.",
    },
    transactional: {
      short: "effectively once",
      long: "A token in the data's own transaction leaves repeats out, and refuses a node that is not the owner any more.",
    },
  },
  nowhere: {
    short: "leads nowhere",
    long: "No sink comes behind it yet: messages that come this way are dropped.",
  },
  unknown: { short: "–", long: "What its sinks promise is not known yet." },
  lacks: (wanted: string, given: string) => `${wanted} is required, it gives ${given}`,
} as const;

/** What nodes and workflows are told, beside what connectors say themselves. */
export const settingsText = {
  conditions:
    "All of them must hold. A field is a path into the payload, such as `customer.city`; with `@` in front one of the message, such as `@id`.",
  operator: {
    is: "is",
    isNot: "is not",
    above: "is above",
    atLeast: "is at least",
    below: "is below",
    atMost: "is at most",
    contains: "contains",
    containsNot: "does not contain",
    matches: "matches",
    matchesNot: "does not match",
    exists: "is there",
    existsNot: "is not there",
  },
  decimal: {
    what: "What stands before the decimals of numbers in text, where that is not clear: `1,234` may be a thousand, or a little more than one. Without it, the source says how its numbers are written, if it knows.",
    comma: "comma: 1.234,56",
    point: "point: 1,234.56",
  },
  fields:
    "Fields that are set; all others stay as they are. A value that begins with `source.` copies the field at that path.",
  program: {
    condition: "In place of conditions: a program in VRL that gives true or false, such as `.total > 1000`.",
    change:
      "In place of single fields: a program in VRL, such as `.total = to_float!(.total) * 1.19`. What it does not touch stays as it is.",
    offered: "Fields and functions that begin so",
  },
  onError: {
    what: "What becomes of a message on which this node fails, where no way leads on from there.",
    fail: "becomes a dead letter",
    goOn: "goes on as it came, with a mark",
    drop: "is dropped",
  },
  name: "For people.",
  acknowledge: "When a sender is told that its message is safe.",
  durable: "As soon as the message is synced to this node's disk.",
  replicated:
    "As soon as a majority of the servers that keep the buffer has the message. For buffers of type `nats` or `kafka`.",
  delivered: "Once every sink has it, or it is a dead letter on disk.",
  require: "The least that every sink must promise. The workflow is refused where one gives less.",
  letterSink: "A sink that has a copy of each open dead letter. It stands in no node.",
  lettersFirst: "Whether open dead letters are tried again at each start, before anything new.",
  retries: "How often a rejected message is retried before it becomes a dead letter. By default it is not.",
  interval: "First wait before it is tried again; it doubles each time.",
  keep: "Lets messages stay for a while after every sink has them, so that they can be looked at and sent again. They make room first where the disk fills.",
  keepFor: "For how long.",
  keepBytes: "Most of them, in bytes.",
  shardKey:
    "Lets several writers write each sink. Messages that share it keep their order: a path into the payload such as `customer.id`, or `key` for their own key.",
  lanes: "How many writers each sink has; 4 where there is a `shard_key`. A sink can say it too.",
  buffer:
    "Where messages wait for their sinks: `file` outlives a crash, `ring` does not, `nats` and `kafka` outlive the node with its disk.",
  bufferSink: "A sink that leads to the server which keeps the buffer. It stands in no node.",
  replicas: "How many servers have a copy, where the buffer is made anew.",
} as const;

/** Types of nodes, as somebody chooses them. */
export const kindText = {
  groups: {
    source: "Where messages come from",
    transformation: "What happens on the way",
    sink: "Where messages go",
    saved: "Made before",
    connect: "Lead to a node that is there",
  },
  filter: { title: "Filter", sentence: "Keeps messages that match and drops the rest, counted." },
  condition: { title: "Condition", sentence: "Sends messages one way if they match, another if not." },
  mapping: { title: "Set fields", sentence: "Puts values into the payload; everything else stays." },
} as const;

/** Words of the page where a workflow is made. */
export const editorText = {
  title: (id: string) => `Edit ${id}`,
  /** How much was copied. */
  part: (nodes: number, notes: number) =>
    [nodes > 0 && plural(nodes, "node"), notes > 0 && plural(notes, "note")].filter(Boolean).join(", "),
  /** How a workflow is called until somebody names it. */
  fresh: "workflow",
  open: "Edit",
  readOnly: "You can look, not change: that needs role Editor.",
  fact: {
    clean: "no changes",
    saving: "saving …",
    saved: "draft saved",
    failed: "not saved: kept in this browser, trying again",
    live: (version: number) => `v${version} live since`,
    notLive: (version: number) => `v${version} published, none runs`,
    other: (version: number) => `v${version} is still live`,
    never: "never published",
    changes: (count: number) => `${plural(count, "change")} not live`,
    others: (names: string) => `${names} has a draft too`,
    newer: (version: number, author: string) =>
      `${author === "" ? "Somebody" : author} has published v${version} since you began. Your draft stays; publishing shows both.`,
  },
  publish: {
    action: "Publish",
    title: (id: string) => `Publish ${id}`,
    name: "Name",
    note: "What changes, and why",
    noteHint: "For those who look at the versions later.",
    nothing: "Nothing differs from what is published.",
    first: "This is its first version.",
    diff: "Show the text that changes",
    running:
      "It takes over at once and goes on where the running version is. What waits is kept, nothing is taken twice.",
    stopped: "The workflow does not run. It can be started with this version.",
    only: "Publish only",
    andStart: "Publish and start",
    done: (version: number) => `v${version} is published`,
    refused: "Not published: this has to be mended first",
    notStarted: "It is published, but it could not be started:",
  },
  discard: {
    action: "Discard my draft",
    title: "Discard your draft?",
    text: "Everything that is not published is gone for good.",
    done: "Your draft is gone",
  },
  problems: {
    title: "What is missing or wrong",
    some: (count: number) => (count === 1 ? "1 thing to mend" : `${count} things to mend`),
    notes: (count: number) => plural(count, "hint"),
  },
  tool: {
    undo: "Undo",
    redo: "Redo",
    tidy: "Tidy up",
    settings: "Settings",
    text: "As text",
    picture: "As picture",
    versions: "Versions",
    more: "More",
    add: "Add",
    palette: "What can be added",
    hide: "Hide",
    search: "Search",
    searchKey: "/",
  },
  add: {
    first: "What starts it?",
    after: (id: string) => `What comes behind ${id}?`,
    between: "What comes in between?",
    connect: (id: string) => `Where does ${id} lead to?`,
    nothing: "Nothing fits",
    click: "Or click the node that it leads to.",
  },
  node: {
    name: "Name of the node",
    taken: "Another node has this name.",
    remove: "Remove",
    leads: "Leads to",
    nowhere: "nothing yet",
    unknown: (type: string) => `This editor has no form for ${type}. Its configuration is kept as it is.`,
    /** Leads messages on that take a way which few do. */
    rare: {
      error: "Lead failures somewhere",
      late: "Lead late messages somewhere",
      duplicate: "Lead repeats somewhere",
      miss: "Lead misses somewhere",
    } as Readonly<Record<string, string>>,
    panel: "Settings of what is selected",
    wider: "Width of the settings",
  },
  end: {
    which: { source: "Which source", sink: "Which sink" },
    settings: (id: string) => `Settings of ${id}`,
    hint: "It is kept by itself: other workflows may use it too, and saving it takes effect at once.",
    choose: "Choose one that is there, or make one",
    saved: "Made before",
    new: "Make a new one",
    make: (title: string) => `New: ${title}`,
    notLive:
      "It takes messages once the workflow is published and started. Below is what it will do with one.",
  },
  edge: {
    title: (from: string, to: string) => `${from} → ${to}`,
    promise: "What is promised here",
    refused: "Less than the workflow requires",
    insert: "Put something in between",
  },
  preview: {
    title: "What it does with a message",
    sample: "Message",
    kinds: { madeUp: "made up", pinned: "pinned", live: "live" },
    edit: "Change the message",
    reset: "Back to the one made up",
    take: "Take a live one",
    none: "Nothing has come for 10 s.",
    field: "Field",
    in: "In",
    out: "Out",
    added: "new",
    changed: "changed",
    lost: "lost",
    dropped: "The message ends here: it does not match.",
    delivered: "It would be given to this sink. Nothing is written now.",
    failed: "It would become a dead letter:",
    notReached: "This message does not come here.",
    branch: (branch: string, goesOn: boolean) =>
      goesOn
        ? `It goes on as “${branch}”.`
        : `It leaves as “${branch}”. Nothing follows there, so it ends here.`,
    stuck: "The message cannot be followed before this is mended:",
  },
  asText: {
    label: "Workflow (JSON)",
    syntax: "This is no JSON, so the draft stays as it was",
    strays: (places: string) => `These have no id, type or ends, so the draft stays as it was: ${places}`,
  },
  pasted: (count: string) => `${count} pasted`,
  copied: (count: string) => `${count} copied`,
  notGraph: "What was copied is no part of a workflow.",
} as const;

/** What differs between two versions. */
export const changedText = {
  node: "node",
  edge: "edge",
  note: "note",
  setting: "setting",
  added: (what: string, id: string) => `${what} ${id} is new`,
  removed: (what: string, id: string) => `${what} ${id} is gone`,
  changed: (what: string, id: string) => `${what} ${id} is changed`,
  moved: (nodes: number) => `${plural(nodes, "node")} moved in the picture`,
} as const;
