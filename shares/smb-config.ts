/** Samba's configuration, and the accounts of its sandbox. */
import { isIPv6 } from 'node:net';
import type { PlannedShare } from '#common/share-plan';
import type { Login } from './parts.ts';

export type SmbShare = Pick<PlannedShare, 'id' | 'name' | 'projectId' | 'networks'>;

export interface Account extends Login {
  readonly uid: number;
  /** The password as NTLM needs it, in hexadecimal. */
  readonly ntHash: string;
}

/** Of the files that SMB clients create: `nobody` on most systems. */
export const ownerId = 65_534;

/**
 * The keys as user names. Users may choose their keys, and SMB ignores case, so a plain name
 * belongs to one spelling: that of a generated key, or else lower case. Any other spelling is
 * qualified by its project. No name depends on which other keys exist.
 */
export function usableLogins(logins: readonly Login[]): Login[] {
  const named = logins.flatMap((login) => {
    const { accessKey: key, projectId } = login;
    if (!/^[a-z\d][\w.-]{0,63}$/i.test(key)) return [];
    if (key === (/^[a-z\d]{20}$/i.test(key) ? key.toUpperCase() : key.toLowerCase())) return login;
    return /^[a-z\d-]+$/.test(projectId) ? { ...login, accessKey: `${key}~${projectId}` } : [];
  });
  return [...new Map(named.map((one) => [one.accessKey.toLowerCase(), one])).values()];
}

/** No key begins with an underscore, so none is the name of a group or of a fixed account. */
const groupOf = (projectId: string, mayWrite: boolean): string =>
  `_${mayWrite ? 'rw' : 'ro'}${Buffer.from(projectId).toString('hex')}`;

/** `groupIds` keeps a group's number, since sessions remember it. */
export function renderAccounts(accounts: readonly Account[], groupIds: Map<string, number>) {
  const gidOf = ({ projectId, mayWrite }: Login) =>
    groupIds.getOrInsertComputed(groupOf(projectId, mayWrite), () => 100_000 + groupIds.size);
  const fixed = Object.entries({ _root: 0, _guest: ownerId - 1, _files: ownerId });
  const users = [
    ...fixed.map(([name, id]) => `${name}:x:${id}:${id}::/:/bin/false\n`),
    ...accounts.map((one) => `${one.accessKey}:x:${one.uid}:${gidOf(one)}::/:/bin/false\n`),
  ];
  const passwords = accounts.map(
    ({ accessKey, uid, ntHash }) =>
      `${accessKey}:${uid}:${'X'.repeat(32)}:${ntHash}:[UX         ]:LCT-00000001:\n`,
  );
  return {
    group: [...fixed, ...groupIds].map(([name, id]) => `${name}:x:${id}:\n`).join(''),
    passwd: users.join(''),
    smbpasswd: passwords.join(''),
  };
}

export function renderSmbConfig(
  shares: readonly SmbShare[],
  { host, port }: { readonly host: string; readonly port: number },
): string {
  const isEverywhere = host === '0.0.0.0' || host === '::';
  const folders = ['lock directory', 'state directory', 'cache directory', 'pid directory'];
  return `[global]
server role = standalone server
server string = Pileus
netbios name = PILEUS
server min protocol = SMB3_00
smb ports = ${port}
${isEverywhere ? '' : `interfaces = ${host}/${isIPv6(host) ? 128 : 32}\nbind interfaces only = yes`}
server multi channel support = no
disable netbios = yes
${folders.map((name) => `${name} = /run`).join('\n')}
private dir = /var
ncalrpc dir = /run/ncalrpc
passdb backend = smbpasswd:/etc/smbpasswd
guest account = _guest
map to guest = never
restrict anonymous = 2
access based share enum = yes
load printers = no
disable spoolss = yes
usershare max shares = 0
server smb encrypt = desired
follow symlinks = no
create mask = 0666
force create mode = 0666
directory mask = 0777
force directory mode = 0777
map archive = no
nt acl support = no
${shares.map(renderShare).join('')}`;
}

/**
 * NFS cannot recall what an SMB client caches. Linux sends no sync of a directory, so `syncops`
 * syncs each rename, deletion and new folder. A new file is stable once it is synced itself.
 */
const renderShare = ({ id, name, projectId, networks }: SmbShare): string => `
[${name}]
path = /shares/${id}/volume/files
valid users = +${groupOf(projectId, true)} +${groupOf(projectId, false)}
force user = _files
force group = _files
read only = yes
write list = +${groupOf(projectId, true)}
oplocks = ${networks.length === 0 ? 'yes' : 'no'}
vfs objects = shadow_copy2 syncops
syncops:onclose = no
shadow:mountpoint = /shares/${id}/volume
shadow:snapdir = /shares/${id}/snapshots
shadow:sort = desc
`;
