---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_remove

- name: Remove the member
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Remove it from the cluster
      kvstore.cluster.cluster:
        step: remove
      run_once: true

    - name: Stop it, and move its data aside
      kvstore.cluster.machine:
        step: retire
        plan: "{{ kvstore_plan }}"
      when: inventory_hostname in kvstore_plan.retire
