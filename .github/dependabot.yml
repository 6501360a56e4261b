version: 2
updates:
  - package-ecosystem: nuget
    directory: /
    schedule: {interval: weekly}
    groups:
      # When these get a new patch, raise CurrentRuntime in src/Apps/AheadOfTime.props, too.
      dotnet:
        patterns: [System.*, Microsoft.AspNetCore.*, Microsoft.Bcl.*, Microsoft.Extensions.*]
        update-types: [patch]
    ignore:
      # Directory.Packages.props says why.
      - {dependency-name: FluentAssertions, versions: [">= 8"]}
  - package-ecosystem: npm
    directory: /tests/console
    schedule: {interval: monthly}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: {interval: monthly}
