/** English texts about volumes. */
export const volumes = {
  none: 'No volumes yet. Create a volume to get replicated block storage.',
  empty: 'No volumes yet. Create a volume and attach it to a server.',
  grow: 'Extend',
  backUp: 'Back up',
  copy: 'Clone',
  copyOf: (name: string) => `${name} copy`,
  backupNeeded: 'Incremental backups depend on this backup',
  attachedTo: 'Attached to',
  encrypted: 'Encrypted',
  bootable: 'Bootable',
  source: 'Source',
  detach: 'Detach',
  detachRunning: (server: string) =>
    `The server ${server} is running and loses this disk at once. Unmount it there first, or unsaved data is lost.`,
  detachStopped: (server: string) =>
    `The server ${server} will start without this disk. The data stays on the volume.`,
  heldByDeleted:
    'This volume is attached to a deleted server that can still be restored. Delete the server permanently to detach it. Volumes set to delete on termination are deleted with the server.',
  defaultType: 'Default',
  provisioned: 'Provisioned',
  used: 'Used',
  stored: 'Stored',
  storedWhy: 'On each replica, with overwritten data',
  snapshotSpace: 'Snapshots only',
  snapshotSpaceWhy: 'Overwritten data that snapshots or clones keep',
  deletedParents: 'Deleted sources',
  deletedParentsWhy: (gibs: number) =>
    gibs === 0
      ? 'Kept for this clone, within its size'
      : `Kept for this clone; ${gibs} GiB more count against the quota`,
  mirrorLag: 'Mirror lag',
  clients: 'Clients',
  connectedClients: 'Connected clients',
  noClients: 'No client is connected.',
  holders: {
    title: 'Held by',
    connected: 'connected',
    unconnected: 'not connected',
    fenced: 'Lost the volume, and cannot write',
    release: 'Release',
    releaseWarning:
      'Release the volume only if the clients without a connection have stopped. A guest that is still running could later overwrite newer data. If you are not sure, delete its export instead.',
  },
  clientKinds: { server: 'Server', nbd: 'NBD client', iscsi: 'iSCSI target' },
  connectedSince: (time: string) => `since ${time}`,
  incomplete: 'A machine of the cluster did not answer. Its clients and their I/O are not shown.',
  noIo: 'No reads or writes were recorded in this period.',
  charts: { throughput: 'Throughput per second', latency: 'Mean latency', flush: 'Flush' },
  deletingSeveral: {
    data: (size: string) => `These volumes hold ${size} of data, which is deleted with them.`,
    unknownData: 'These volumes may hold data, which is deleted with them.',
    snapshots: (count: number) => `Snapshots that are deleted too: ${count}.`,
  },
  deleting: {
    data: (size: string) => `This volume holds ${size} of data, which is deleted with it.`,
    unknownData: 'This volume may hold data, which is deleted with it.',
    snapshots: (count: number) =>
      count === 1 ? 'Its snapshot is deleted too.' : `Its ${count} snapshots are deleted too.`,
  },
  points: {
    title: 'Restore points',
    hint: 'A clone is a new volume. A revert needs the volume’s server and clients to be stopped, and can be undone for a day.',
    empty: 'No restore points yet. Create a snapshot or a backup.',
    kinds: { snapshot: 'Snapshot', scheduled: 'Scheduled snapshot', backup: 'Backup' },
    now: 'Now',
    anyTime: 'Every moment of the retention period can be cloned',
    retention: 'Start of the retention period',
    cloneAt: 'Clone a point in time',
    revertAt: 'Revert to a time',
    revertWhy:
      'Clients must be disconnected; exports and snapshots stay. The present state is kept for a day, under Restore points on the page of the volume.',
    between: (time: string) => `Between ${time} and now, in your time zone.`,
    reverting: (name: string, time: string) => `${name} returns to its state of ${time}.`,
    revertingServer: (name: string, time: string) =>
      `The boot disk of ${name} returns to its state of ${time}. A running server is powered off and started again.`,
    serverKeeps:
      'Its other disks and attached volumes keep their present data. Its addresses and flavor stay too.',
    serverUndo: 'The present boot disk is kept for a day, under Snapshots on this page.',
    beforeRevert: 'Before the revert',
    keptUntil: (time: string) => `Kept until ${time}`,
    undo: 'Undo revert',
  },
  schedule: {
    title: 'Snapshot schedule',
    hint: 'Enter how many snapshots to keep for each period, or 0 for none. The schedule deletes only its own snapshots; rename one to keep it.',
    none: 'No snapshots are scheduled.',
    periods: {
      minutely: 'Minutely',
      hourly: 'Hourly',
      daily: 'Daily',
      weekly: 'Weekly',
      monthly: 'Monthly',
    },
    periodHints: {
      minutely: 'Taken every minute.',
      hourly: 'Taken on the hour.',
      daily: 'Taken at 00:00 UTC.',
      weekly: 'Taken on Mondays at 00:00 UTC.',
      monthly: 'Taken on the first of the month at 00:00 UTC.',
    },
    next: (time: string) => `Next snapshot: ${time}`,
    missed: (time: string) =>
      `The snapshot of ${time} was missed, and is retried. The earlier ones stay.`,
    quota: (count: number, gibs: number) =>
      `Snapshots kept: up to ${count}. What they store counts against the quota, at most ${gibs} GiB.`,
    ends: 'No more snapshots are taken. The existing ones stay.',
  },
  exports: {
    title: 'Exports',
    create: 'Export',
    hint: 'An export lets a host outside this cloud use the volume. Give each host its own.',
    empty: 'No exports. Export the volume to use it from libvirt, QEMU or any NBD or iSCSI client.',
    badName:
      'Choose a name that no other export of this volume has: up to 64 of a–z, 0–9, - and _.',
    protocol: 'Protocol',
    protocols: {
      nbd: 'libvirt, QEMU, Linux',
      tls: 'The same, encrypted',
      iscsi: 'Windows, VMware, others',
    },
    content: 'Content',
    contentHint: 'A snapshot is exported read-only, and cannot be deleted meanwhile.',
    volumeItself: 'The volume itself',
    access: 'Access',
    readOnly: 'Read-only',
    readWrite: 'Read-write',
    states: { active: 'Active', attaching: 'Creating', detaching: 'Removing' },
    remove: 'Remove',
    removeNamed: (name: string) => `Remove export ${name}`,
    removeWhy:
      'Its clients are disconnected at once, and its credentials stop working. Unmount the volume on the host first. The data stays.',
    connectTo: (name: string) => `Connect to export ${name}`,
    secret: 'These texts contain the credentials. Anyone who has them can access the volume.',
    snippets: {
      libvirt_setup: 'First run this on the host, as root:',
      libvirt: 'Add this disk to the devices of the domain:',
      libvirt_commandline:
        'Before libvirt 9.2, that disk does not reconnect. Add this to the domain instead:',
      qemu_setup: 'First run this on the host:',
      qemu: 'Add these options to the QEMU command:',
      nbd_client: 'Run this on the host, as root:',
      iscsiadm: 'Run this on the host, as root:',
      uri: 'For qemu-img and other programs that take a URI:',
    } as Readonly<Record<string, string>>,
  },
};
