---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_takeover

- name: Take over from etcd
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install the package
      ansible.builtin.import_tasks: parts/install.yml

    - name: Check etcd's files, and adopt its flags
      kvstore.cluster.machine:
        step: adopt
        plan: "{{ kvstore_plan }}"
        settings: "{{ kvstore_settings | default({}) | to_json }}"
        etcd_service: "{{ kvstore_etcd_service | default('etcd') }}"
      when: inventory_hostname in kvstore_plan.adopt

    - name: Convert a minority
      kvstore.cluster.machine:
        step: switch_first
        plan: "{{ kvstore_plan }}"
        etcd_service: "{{ kvstore_etcd_service | default('etcd') }}"
      when: inventory_hostname in kvstore_plan.first

    - name: Stop the next etcd
      kvstore.cluster.machine:
        step: stop_etcd
        plan: "{{ kvstore_plan }}"
        etcd_service: "{{ kvstore_etcd_service | default('etcd') }}"
      when: inventory_hostname in kvstore_plan.next

    - name: Start KvStore
      kvstore.cluster.machine:
        step: switch_last
        plan: "{{ kvstore_plan }}"
        etcd_service: "{{ kvstore_etcd_service | default('etcd') }}"

    - name: Wait until the members have compared their state
      kvstore.cluster.machine:
        step: end_takeover
        plan: "{{ kvstore_plan }}"

    - name: Wait until all serve
      kvstore.cluster.cluster:
        step: wait_for_all
      run_once: true
