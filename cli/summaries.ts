/** The commands that the program's help explains. They are here so that it loads none of them. */
export const summaries = {
  bucket: 'create buckets; websites, versions, restores, space, quotas, access',
  volume: 'create block volumes, export them over NBD or iSCSI, snapshot them',
  share: 'create shared folders, served over SMB and NFS',
  user: 'create users, and give them S3 keys and access to buckets',
  quota: "show and set a project's limits",
  disk: 'list disks with their health; add, remove and replace them',
  up: 'start the cloud on this machine, and print how to use it',
  down: 'stop the cloud and keep its data',
  status: 'show health, version, capacity and what to do',
  doctor: 'find what is wrong, such as a failing disk, and print the remedy',
  logs: "read and follow this machine's log, also while the cloud is down",
} as const;
