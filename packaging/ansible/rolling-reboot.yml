# Patches and reboots hosts, each only while Quorate allows it in all its clusters.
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
#   quorate_before        nothing                a shell command that runs as root before the reboot
#   quorate_before_tasks  nothing                a file with your own tasks, which run before the reboot
#   quorate_reboot_tasks  a reboot               a file with your own tasks, in place of the reboot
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
      - --expect={{ 'reboot' if quorate_reboots | bool else 'restart' }}
      - --wait
      - --json

  tasks:
    - name: Check that the host responds
      ansible.builtin.ping:

    - name: Wait until the host may stop
      ansible.builtin.command:
        argv: "{{ quorate_maintenance + quorate_start }}"
      delegate_to: localhost
      become: false
      register: quorate_granted

    - name: Restart the members of the host
      when: not ansible_check_mode
      vars:
        quorate_id: "{{ (quorate_checked.stdout | default(quorate_granted.stdout, true) | from_json).id }}"
        quorate_warnings: "{{ (quorate_granted.stdout | from_json).warnings }}"
      block:
        - name: Show the warnings of Quorate
          ansible.builtin.debug:
            msg: "{{ quorate_warnings }}"
          when: quorate_warnings | length > 0

        - name: Run your command before the reboot
          ansible.builtin.shell:
            cmd: "{{ quorate_before }}"
          become: true
          when: quorate_before is defined

        - name: Run your tasks before the reboot
          ansible.builtin.include_tasks: "{{ quorate_before_tasks }}"
          when: quorate_before_tasks is defined

        # Only now, because an earlier reboot must not count as the one that follows.
        - name: Read the boot ID
          ansible.builtin.command: cat /proc/sys/kernel/random/boot_id
          changed_when: false
          register: quorate_boot

        # Patching takes minutes, in which another member may have failed.
        - name: Check again that the host may stop
          ansible.builtin.command:
            argv: "{{ quorate_maintenance + quorate_start + (boot_id if quorate_reboots | bool else []) }}"
          vars:
            boot_id: ["--boot-id={{ quorate_boot.stdout }}"]
          delegate_to: localhost
          become: false
          register: quorate_checked
          until: quorate_checked.rc != 3
          retries: 60
          delay: 5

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

        # Ansible shows nothing while the next task waits.
        - name: Ask for the unseal keys
          ansible.builtin.debug:
            msg: "Unseal the sealed members on {{ inventory_hostname }} now. The playbook waits for that."
          when: quorate_warnings | select('search', 'unseal keys') | list | length > 0

        - name: Wait until the members replicate again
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
