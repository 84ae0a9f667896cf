# See docs/dev/dependencies.md. The modules below test/ pin old servers on purpose, so they are not listed.
version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule: { interval: weekly }
    commit-message: { prefix: deps }
    groups:
      modules: { patterns: ["*"] }
    ignore:
      # A new minor version needs a server or a lab of that version.
      - dependency-name: go.etcd.io/*
        update-types: ["version-update:semver-minor"]
      - dependency-name: k8s.io/*
        update-types: ["version-update:semver-minor"]
      # Later versions link Apache Arrow. Security updates are still proposed.
      - dependency-name: github.com/Azure/azure-sdk-for-go/sdk/storage/azblob
        update-types: ["version-update:semver-minor", "version-update:semver-patch"]
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/go]
    schedule: { interval: monthly }
    commit-message: { prefix: ci }
    groups:
      actions: { patterns: ["*"] }
  - package-ecosystem: docker
    directory: /
    schedule: { interval: monthly }
    commit-message: { prefix: release }
