- name: Contents
  href: index.md
- name: Start
  items:
  - {name: Try KvStore, href: start/try.md}
  - {name: Install, href: start/install.md}
  - {name: A production cluster, href: start/cluster.md}
- name: Concepts
  items:
  - {name: Guarantees, href: concepts/guarantees.md}
  - {name: KvStore and etcd, href: concepts/etcd.md}
  - {name: What runs on KvStore, href: concepts/software.md}
  - {name: Size a machine, href: concepts/sizing.md}
- name: Operate
  items:
  - {name: Members, href: operate/members.md}
  - {name: Several sites, href: operate/sites.md}
  - {name: Settings and compaction, href: operate/settings.md}
  - {name: Upgrade, href: operate/upgrade.md}
  - {name: Certificates and users, href: operate/security.md}
  - {name: Back up and restore, href: operate/backup.md}
  - {name: Archive, href: operate/archive.md}
  - {name: Export and import, href: operate/export.md}
  - {name: Monitor, href: operate/monitor.md}
  - {name: The console, href: operate/console.md}
  - {name: Who uses the cluster, href: operate/top.md}
  - {name: Kubernetes' objects, href: operate/decode.md}
  - {name: Audit trail, href: operate/audit.md}
  - {name: Limit a tenant, href: operate/limits.md}
  - {name: Proxies, href: operate/proxies.md}
  - {name: Take over from etcd, href: operate/takeover.md}
  - {name: Move from or to etcd, href: operate/move.md}
  - {name: On Kubernetes, href: operate/kubernetes.md}
  - {name: As the store of Kubernetes, href: operate/kubeadm.md}
  - {name: Ansible, href: operate/ansible.md}
  - {name: Compose, href: operate/compose.md}
- name: Troubleshoot
  items:
  - {name: Find your symptom, href: troubleshoot/index.md}
  - {name: A majority is lost, href: troubleshoot/majority.md}
  - {name: A member with the wrong data, href: troubleshoot/wrong-data.md}
  - {name: Out of space, href: troubleshoot/space.md}
  - {name: Overload, href: troubleshoot/overload.md}
  - {name: Slow or damaged disks, href: troubleshoot/disks.md}
  - {name: Rescue writes, href: troubleshoot/rescue.md}
- name: Develop
  items:
  - {name: The command line, href: develop/kvctl.md}
  - {name: The .NET client, href: develop/client.md}
  - {name: Hosting and telemetry, href: develop/hosting.md}
  - {name: .NET integrations, href: develop/integrations.md}
- name: Reference
  href: reference/index.md
  items:
  - {name: Server flags, href: reference/flags.md}
  - {name: kvctl's commands, href: reference/kvctl.md}
  - {name: Metrics, href: reference/metrics.md}
  - {name: Alerts, href: reference/alerts.md}
  - {name: Doctor's findings, href: reference/findings.md}
  - {name: Numeric limits, href: reference/limits.md}
  - {name: Differences from etcd, href: reference/compatibility.md}
  - {name: Benchmarks, href: reference/benchmarks.md}
  - {name: Configuration, href: reference/configuration.md}
  - {name: Log lines, href: reference/logs.md}
  - {name: Stalls and stops, href: reference/failures.md}
  - {name: Fences, href: reference/fences.md}
  - {name: Catching up, href: reference/catching-up.md}
  - {name: Memory in detail, href: reference/memory.md}
  - {name: The archive in detail, href: reference/archive.md}
  - {name: The takeover in detail, href: reference/takeover.md}
  - {name: Export and import in detail, href: reference/export.md}
  - {name: Audit lines, href: reference/audit.md}
  - {name: kvctl in scripts, href: reference/command-line.md}
  - {name: "Status, doctor, top, console and decoder", href: reference/tools.md}
  - {name: The proxies in detail, href: reference/proxies.md}
  - {name: The .NET client in detail, href: reference/client.md}
  - {name: Kubernetes without Helm, href: reference/manifests.md}
  - {name: Kubernetes tenants, href: reference/tenants.md}
  - {name: Members differ, href: reference/members-differ.md}
  - {name: Rare procedures, href: reference/procedures.md}
