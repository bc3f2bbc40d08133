/** The entry for the control plane, which reads symlinks and large objects and loads no more. */
export { publicEtag } from './conditions.ts';
export * from './large-objects.ts';
export * from './symlinks.ts';
