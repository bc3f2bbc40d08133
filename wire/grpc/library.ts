/**
 * Loads grpc-js on demand. It costs startup time and several MB, and one machine never needs it.
 */
import { createRequire } from 'node:module';
import type * as Grpc from '@grpc/grpc-js';

export type { Grpc };

export const grpc = (): typeof Grpc => createRequire(import.meta.url)('@grpc/grpc-js');
