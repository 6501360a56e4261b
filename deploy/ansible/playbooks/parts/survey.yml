---
# Without this play, a wrong inventory would end with success.
- name: Read the inventory
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Find the group kvstore
      ansible.builtin.assert:
        that: groups['kvstore'] | default([]) | length > 0
        fail_msg: the inventory has no hosts in the group kvstore; give it with -i
        quiet: true

# Each play names its strategy: with another default, a machine could go on before all have passed their check.
- name: Plan
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # The plan decides whether it needs a machine that is down, and fails for any other error.
    - name: Look at the machines
      kvstore.cluster.machine:
        step: survey
        settings: "{{ kvstore_settings | default({}) | to_json }}"
        etcd_service: "{{ kvstore_etcd_service | default('etcd') if kvstore_step == 'plan_takeover' else omit }}"
        timeout: "{{ kvstore_timeout | default(omit) }}"
      ignore_errors: true
      ignore_unreachable: true
      # With the play's value, an unreachable machine would end the playbook although it is ignored.
      any_errors_fatal: false
      register: kvstore_survey

    - name: Decide
      kvstore.cluster.cluster:
        step: "{{ kvstore_step }}"
      run_once: true
      register: kvstore_plan

    - name: Report
      ansible.builtin.debug:
        msg: "{{ kvstore_plan.note }}"
      run_once: true
      when: kvstore_plan.note | default('') | length > 0
