# Reboots hosts, each only while Quorate allows it in all its clusters.
#
#   export QUORATE_URL=https://quorate.example.com QUORATE_TOKEN=…    # a token with the role maintainer
#   ansible-playbook -i INVENTORY rolling-reboot.yml -e quorate_hosts=GROUP -e quorate_reason=TICKET
#
# `quorate` runs on the controller. If a host fails, its maintenance stays and the other hosts of its clusters
# wait. Repair the host, then run the playbook again with the same reason, or end the maintenance.
#
#   variable              default                meaning
#   quorate_hosts         (required)             the hosts to reboot, as a pattern
#   quorate_reason        Rolling reboot         the reason in the audit log
#   quorate_host          ansible_host           a name or an address of the host; see `quorate ctl hosts`
#   quorate_duration      30m                    after this time, the maintenance of a host is overdue
#   quorate_timeout       4h                     how long a host waits for its turn
#   quorate_serial        100%                   hosts at once; Quorate keeps every quorum with any number
#   quorate_reboot_tasks  a reboot               a file with your own tasks, which patch and reboot the host
#   quorate_expect        reboot                 or restart, if your own tasks only restart the members
#   quorate_program       quorate                the program on the controller

- name: Reboot hosts without losing a quorum
  hosts: "{{ quorate_hosts }}"
  gather_facts: false
  # A host must go on while the others wait for it. With `linear` it waits for them, and with `free` they can
  # occupy all forks.
  strategy: host_pinned
  serial: "{{ quorate_serial | default('100%') }}"
  vars:
    quorate_maintenance: ["{{ quorate_program | default('quorate') }}", ctl, maintenance]
    # In a delegated task, ansible_host would be that of the controller.
    quorate_address: "{{ hostvars[inventory_hostname].ansible_host | default(inventory_hostname) }}"
    quorate_reboots: "{{ quorate_expect | default('reboot') == 'reboot' or quorate_reboot_tasks is not defined }}"
    quorate_start:
      - start
      - --host={{ quorate_host | default(quorate_address) }}
      - --reason={{ quorate_reason | default('Rolling reboot') }}
      - --for={{ quorate_duration | default('30m') }}
      - --timeout={{ quorate_timeout | default('4h') }}
      - --wait
      - --json

  tasks:
    - name: Read the boot ID
      ansible.builtin.command: cat /proc/sys/kernel/random/boot_id
      changed_when: false
      check_mode: false
      register: quorate_old_boot

    - name: Wait until the host may stop
      ansible.builtin.command:
        argv: "{{ quorate_maintenance + quorate_start + (reboot if quorate_reboots | bool else ['--expect=restart']) }}"
      vars:
        reboot: [--expect=reboot, "--boot-id={{ quorate_old_boot.stdout }}"]
      delegate_to: localhost
      become: false
      register: quorate_granted

    - name: Restart the members of the host
      when: not ansible_check_mode
      vars:
        quorate_id: "{{ (quorate_granted.stdout | from_json).id }}"
        quorate_warnings: "{{ (quorate_granted.stdout | from_json).warnings }}"
      block:
        # Ansible shows nothing while a later task waits, for example for unseal keys.
        - name: Show the warnings of Quorate
          ansible.builtin.debug:
            msg: "{{ quorate_warnings }}"
          when: quorate_warnings | length > 0

        - name: Read the boot ID after the wait
          ansible.builtin.command: cat /proc/sys/kernel/random/boot_id
          changed_when: false
          register: quorate_boot

        # A reboot during the wait must not count as the one that follows.
        - name: Report a boot ID that has changed during the wait
          ansible.builtin.command:
            argv: "{{ quorate_maintenance + quorate_start + ['--expect=reboot', '--boot-id=' ~ quorate_boot.stdout] }}"
          delegate_to: localhost
          become: false
          when: quorate_reboots | bool and quorate_boot.stdout != quorate_old_boot.stdout

        - name: Reboot
          ansible.builtin.reboot:
          become: true
          when: quorate_reboot_tasks is not defined

        - name: Run your own tasks
          ansible.builtin.include_tasks: "{{ quorate_reboot_tasks }}"
          when: quorate_reboot_tasks is defined

        - name: Read the boot ID again
          ansible.builtin.command: cat /proc/sys/kernel/random/boot_id
          changed_when: false
          register: quorate_new_boot

        - name: Wait until the members replicate again (unseal those that need keys now)
          ansible.builtin.command:
            argv: "{{ quorate_maintenance + ['end', quorate_id, '--wait', '--boot-id=' ~ quorate_new_boot.stdout] }}"
          delegate_to: localhost
          become: false

      rescue:
        # The state of the members is unknown, so no other host must get their place.
        - name: Keep the maintenance
          ansible.builtin.fail:
            msg: >-
              {{ inventory_hostname }} has failed, and its members still count as stopped. Repair it, then run
              this playbook again or run `quorate ctl maintenance end {{ quorate_id }} --confirm`.
