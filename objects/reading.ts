/** The entry for the control plane, which reads symlinks and large objects and loads no more. */
export { publicEtag } from './conditions.ts';
export { type AssembleOptions, isManifest, wholeSegments } from './large-objects.ts';
export { resolveContent } from './resolve-content.ts';
