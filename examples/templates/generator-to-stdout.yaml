# Generates 100 messages, ten a second, and prints them. No setup is required.
# Try it with: hermod run examples/templates/generator-to-stdout.yaml
workflow:
  id: generator-to-stdout
  name: Generator to standard output
  nodes:
    - { id: in, type: source, ref_id: made-up }
    - { id: out, type: sink, ref_id: screen }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: made-up
    name: Generated messages
    type: generator
    config:
      rate: 10
      count: 100
      size: 128
sinks:
  - id: screen
    name: Standard output
    type: stdout
    config: {}
