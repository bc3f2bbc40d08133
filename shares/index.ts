/** Serves volumes as shared folders, with Samba and NFS-Ganesha. */
export { flushForCopy, type ShareCache } from './flush-for-copy.ts';
export type { Login, Place } from './parts.ts';
export { ShareServer } from './share-server.ts';
