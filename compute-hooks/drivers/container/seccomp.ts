/** A container's system calls: Podman's unprivileged set, less some that escape namespaces. */
import * as fs from 'node:fs';

interface Rule {
  readonly names: readonly string[];
  readonly action: string;
  readonly args?: readonly object[] | null;
  readonly includes?: { readonly caps?: readonly string[]; readonly arches?: readonly string[] };
}

const profile = '/usr/share/containers/seccomp.json';
const action = 'SCMP_ACT_ALLOW';
const removed = ['keyctl', 'syslog', 'socket', 'socketcall', 'socketpair'];
const added = ['chroot', 'sethostname', 'setdomainname', 'fchmodat2'];
/** vsock, for one, has no namespaces. */
const socketFamilies = { unix: 1, inet: 2, inet6: 10, netlink: 16, packet: 17 };
/** Libraries fall back to older calls after ENOSYS. */
const notImplemented = 38;

export function seccompFilter(): object {
  const { syscalls } = JSON.parse(fs.readFileSync(profile, 'utf8')) as { syscalls: Rule[] };
  const allowed = syscalls
    .filter(
      (rule) =>
        rule.action === action &&
        rule.includes?.caps === undefined &&
        rule.includes?.arches?.includes('amd64') !== false,
    )
    .map(({ names, args }) => ({
      action,
      args,
      names: names.filter((name) => !removed.includes(name)),
    }));
  const sockets = Object.values(socketFamilies).map((value) => ({
    action,
    names: ['socket', 'socketpair'],
    args: [{ index: 0, value, op: 'SCMP_CMP_EQ' }],
  }));
  return {
    defaultAction: 'SCMP_ACT_ERRNO',
    defaultErrnoRet: notImplemented,
    syscalls: [...allowed, ...sockets, { action, names: added }],
  };
}
