---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_replace

- name: Prepare the new machine
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install the package
      ansible.builtin.import_tasks: parts/install.yml

    - name: Remove the member that has the same address
      kvstore.cluster.cluster:
        step: remove
      run_once: true
      when: kvstore_plan.retire_first | length > 0

    - name: Stop it, and move its data aside
      kvstore.cluster.machine:
        step: retire
        plan: "{{ kvstore_plan }}"
      when: inventory_hostname in kvstore_plan.retire_first

- name: Add the new member
  ansible.builtin.import_playbook: parts/join.yml

- name: Clear up after the old member
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Remove it from the cluster's folder
      kvstore.cluster.cluster:
        step: remove
      run_once: true
      when: kvstore_plan.old not in kvstore_plan.order

    - name: Stop it, and move its data aside
      kvstore.cluster.machine:
        step: retire
        plan: "{{ kvstore_plan }}"
      when: inventory_hostname in kvstore_plan.retire
