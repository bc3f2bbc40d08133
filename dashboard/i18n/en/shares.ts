/** English texts about shared folders. */
export const shares = {
  empty: 'No shares yet. A share is a folder that many machines use at once, over SMB and NFS.',
  snapshots: 'Snapshots and backups',
  deleteWhy:
    'Its clients are disconnected. It can be restored from the deleted volumes, until it expires there.',
  smbHint:
    'Over SMB, the user name is an access key of this project, and the password is its secret key.',
  closed: 'SMB and NFS are both off. Edit the share to turn one on.',
  nameHint: 'Lower-case letters, digits and hyphens, unique in the cloud.',
  sizeHint: 'A share can grow later, but cannot shrink.',
  smb: 'Serve SMB to the access keys of this project',
  networks: 'Networks for NFS (optional)',
  networksHint:
    'For example 192.168.1.0/24. Every machine there can change all files, without a login.',
  encrypt: 'Encrypt its volume',
  nfsFor: (networks: string) => `Over NFS, from ${networks}:`,
  states: {
    available: 'Available',
    starting: 'Starting',
    unavailable: 'Unavailable',
    deleting: 'Deleting',
  },
};
