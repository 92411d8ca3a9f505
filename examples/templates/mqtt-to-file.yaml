# Writes messages from the MQTT topics `sensors/#` to a file, one per line. Requires a broker at `url`, such as
# Mosquitto with `persistence true`.
workflow:
  id: mqtt-to-file
  name: Sensors to a file
  nodes:
    - { id: in, type: source, ref_id: sensors }
    - { id: out, type: sink, ref_id: readings }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: sensors
    name: Sensors
    type: mqtt
    config:
      url: mqtt://127.0.0.1:1883
      topics: ["sensors/#"]
sinks:
  - id: readings
    name: Readings
    type: file
    config:
      filename: readings.jsonl
