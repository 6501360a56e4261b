---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_upgrade

- name: Check all members first
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Copy the package
      ansible.builtin.import_tasks: parts/copy-package.yml

    - name: Check the settings with the new release
      kvstore.cluster.machine:
        step: check
        plan: "{{ kvstore_plan }}"
      when: inventory_hostname in kvstore_plan.due

- name: Upgrade
  ansible.builtin.import_playbook: parts/turns.yml
