/** The entry for the control plane, which reads symlinks and large objects and loads no more. */
export { publicEtag } from './conditions.ts';
export { isInternal } from './containers/internal-container.ts';
export { type AssembleOptions, isManifest, openSegments, wholeSegments } from './large-objects.ts';
export type { SharedSource } from './object-service.ts';
export { resolveContent } from './resolve-content.ts';
