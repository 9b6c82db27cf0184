rules:
  # This rule asks for "$/…" instead of "./…", which Enterprise Server and actionlint do not support yet.
  self-repository: { disable: true }
