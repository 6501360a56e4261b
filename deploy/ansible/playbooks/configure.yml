---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_configure

- name: Check all members first
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the new settings
      kvstore.cluster.machine:
        step: check
        plan: "{{ kvstore_plan }}"
        settings: "{{ kvstore_settings | default({}) | to_json }}"
      when: inventory_hostname in kvstore_plan.due

- name: Change the settings
  ansible.builtin.import_playbook: parts/turns.yml
