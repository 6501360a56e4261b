---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_renew

- name: Check all members first
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the new certificates
      kvstore.cluster.machine:
        step: check
        plan: "{{ kvstore_plan }}"
        member_file: "{{ lookup('ansible.builtin.file', kvstore_plan.folder ~ '/' ~ inventory_hostname ~ '.member', rstrip=false) | b64encode }}"
      when: inventory_hostname in kvstore_plan.due

- name: Renew the certificates
  ansible.builtin.import_playbook: parts/turns.yml
  vars:
    kvstore_member_file: "{{ lookup('ansible.builtin.file', kvstore_plan.folder ~ '/' ~ inventory_hostname ~ '.member', rstrip=false) | b64encode }}"
