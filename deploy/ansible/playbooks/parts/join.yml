---
# The first member that fails ends the play, and so the playbook.
- name: Add one member at a time
  hosts: "{{ hostvars[groups['kvstore'][0]].kvstore_plan.order | default('kvstore') }}"
  strategy: linear
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - name: Add a learner
      kvstore.cluster.cluster:
        step: add
      when: inventory_hostname in kvstore_plan.add

    - name: Prepare the member
      ansible.builtin.import_tasks: prepare.yml

    - name: Start the member
      kvstore.cluster.machine:
        step: start
        plan: "{{ kvstore_plan }}"

    - name: Wait for the member
      kvstore.cluster.machine:
        step: wait
        plan: "{{ kvstore_plan }}"

    - name: Wait until it votes
      kvstore.cluster.cluster:
        step: wait_for_member
