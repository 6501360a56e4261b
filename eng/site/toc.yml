- name: Manual
  href: docs/
- name: .NET API
  href: api/
- name: Contributing
  href: CONTRIBUTING.md
