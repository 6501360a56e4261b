---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_create

- name: Create the cluster
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install the package
      ansible.builtin.import_tasks: parts/install.yml

    - name: Prepare the members
      ansible.builtin.import_tasks: parts/prepare.yml

    - name: Start the members
      kvstore.cluster.machine:
        step: start
        plan: "{{ kvstore_plan }}"

    - name: Wait for the members
      kvstore.cluster.machine:
        step: wait
        plan: "{{ kvstore_plan }}"

    - name: Wait until all serve
      kvstore.cluster.cluster:
        step: wait_for_all
      run_once: true
