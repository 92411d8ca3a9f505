/** Strings for the access policy form. */
export const accessPolicyText = {
  title: "Access policy for Editors",
  hint: "Resources that Editors can use in sources, sinks and steps, one per line. The node's own files and variables are off limits to everyone.",
  unset: "No access policy is set",
  unsetHint:
    "Editors can use any file, environment variable and address that the node can reach. Saving this form restricts them; running workflows are not affected.",
  lists: {
    paths: {
      label: "Data paths",
      hint: "Files and directories. ${data_dir} is the node's data directory.",
    },
    secret_files: {
      label: "Secret files",
      hint: "Files and directories for ${file:…} references and TLS keys.",
    },
    variables: {
      label: "Environment variables",
      hint: "Names for ${env:…} references, such as SHOP_TOKEN or SHOP_*.",
    },
    addresses: {
      label: "Outbound addresses",
      hint: "Hosts, *.domain or networks, with an optional port; or public, private, loopback, link-local.",
    },
  },
  instanceCredentials: "Allow the machine's cloud identity (instance credentials)",
  save: "Apply policy",
  saved: "Access policy applied",
} as const;
