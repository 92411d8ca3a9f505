# Generates ten messages a second and serves them as server-sent events. To read them:
# curl -N "localhost:8080/streams/sse?stream=numbers"
workflow:
  id: generator-to-browser
  name: Numbers to browsers
  nodes:
    - { id: in, type: source, ref_id: numbers }
    - { id: out, type: sink, ref_id: numbers-stream }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: numbers
    name: Generated numbers
    type: generator
    config:
      rate: 10
sinks:
  - id: numbers-stream
    name: Numbers stream
    type: sse
    config:
      stream: numbers
