---
- name: Plan
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    kvstore_step: plan_restore

# Each task ends on all machines before the next begins. So no member stops before all have verified the file, and none starts before all have its data.
- name: Restore the backup
  hosts: kvstore
  strategy: linear
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install the package
      ansible.builtin.import_tasks: parts/install.yml

    - name: Prepare the new machines
      ansible.builtin.import_tasks: parts/prepare.yml

    - name: Copy the backup
      ansible.builtin.copy:
        src: "{{ kvstore_plan.file }}"
        dest: /var/lib/kvstore-ansible/cluster.restore
        mode: "0600"
        decrypt: false
      diff: false
      when: kvstore_plan.is_due

    - name: Verify the backup
      kvstore.cluster.machine:
        step: check_restore
        plan: "{{ kvstore_plan }}"
      when: kvstore_plan.is_due

    - name: Stop the members
      kvstore.cluster.machine:
        step: begin_restore
        plan: "{{ kvstore_plan }}"
      when: kvstore_plan.is_due

    - name: Replace the data
      kvstore.cluster.machine:
        step: restore
        plan: "{{ kvstore_plan }}"
      when: kvstore_plan.is_due

    - name: Start the members
      kvstore.cluster.machine:
        step: end_restore
        plan: "{{ kvstore_plan }}"

    - name: Wait for the members
      kvstore.cluster.machine:
        step: wait
        plan: "{{ kvstore_plan }}"

    - name: Wait until all serve
      kvstore.cluster.cluster:
        step: wait_for_all
      run_once: true

    - name: Delete the file of the restore
      kvstore.cluster.cluster:
        step: delete_restore_file
      run_once: true
