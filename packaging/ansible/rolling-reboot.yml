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
#   quorate_host          ansible_host           the host as it is in the addresses of its members
#   quorate_duration      30m                    after this time, the maintenance of a host is overdue
#   quorate_timeout       4h                     how long a host waits for its turn
#   quorate_serial        100%                   hosts at once; Quorate keeps every quorum with any number
#   quorate_reboot_tasks  a reboot               a file with your own tasks, which must restart the members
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

  tasks:
    - name: Wait until the host may stop
      ansible.builtin.command:
        argv: "{{ quorate_maintenance + options }}"
      vars:
        options:
          - start
          - --host={{ quorate_host | default(quorate_address) }}
          - --reason={{ quorate_reason | default('Rolling reboot') }}
          - --for={{ quorate_duration | default('30m') }}
          - --timeout={{ quorate_timeout | default('4h') }}
          - --wait
          - --needs-restart
          - --json
      delegate_to: localhost
      become: false
      register: quorate_granted

    - name: Restart the members of the host
      when: not ansible_check_mode
      vars:
        quorate_id: "{{ (quorate_granted.stdout | from_json).id }}"
      block:
        - name: Reboot
          ansible.builtin.reboot:
          become: true
          when: quorate_reboot_tasks is not defined

        - name: Run your own tasks
          ansible.builtin.include_tasks: "{{ quorate_reboot_tasks }}"
          when: quorate_reboot_tasks is defined

        - name: Wait until the members have restarted and replicate again
          ansible.builtin.command:
            argv: "{{ quorate_maintenance + ['end', quorate_id, '--wait'] }}"
          delegate_to: localhost
          become: false

      rescue:
        # The state of the members is unknown, so no other host must get their place.
        - name: Keep the maintenance
          ansible.builtin.fail:
            msg: >-
              {{ inventory_hostname }} has failed, and its members still count as stopped. Repair it, then run
              this playbook again or run `quorate ctl maintenance end {{ quorate_id }} --confirm`.
