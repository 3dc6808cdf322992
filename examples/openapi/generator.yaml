# The generator does not know the JSON lines of a watch.
content_type_overrides:
  application/x-ndjson: application/json
