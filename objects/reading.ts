/** Following links and reading large objects, for the control plane, which does not load the rest of this module. */
export { publicEtag } from './conditions.ts';
export * from './large-objects.ts';
export * from './symlinks.ts';
