// The editor of configurations.
