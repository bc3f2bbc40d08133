/** Re-exports `cluster-port.ts`. */
export * from '../cluster-port.ts';
