image: { repository: registry.example.com/hermod, tag: stable }
