/** A module's folders from the top layer down. `.` stands for the files at its root. */
export const folderLayers: Readonly<Record<string, readonly (readonly string[])[]>> = {
  failover: [['.'], ['managed', 'external', 'ring-log'], ['election', 'database', 'address']],
  replicator: [['verify', 'backup'], ['.'], ['devices', 'regions', 'foreign', 'feed'], ['lease']],
  membership: [
    ['maintenance'],
    ['members'],
    ['nodes'],
    ['disks'],
    ['record', 'witness'],
    ['status'],
    ['ring', 'tls', 'clock'],
    ['.'],
    ['keys'],
    ['folder'],
    ['advice'],
  ],
  server: [
    ['start'],
    ['member'],
    ['planes'],
    ['control-plane', 'data-plane'],
    ['workers'],
    ['interfaces', 'host'],
    ['operator'],
    ['process'],
    ['.'],
  ],
};
