/** Loads grpc-js on demand, since it costs startup time and several MB. */
import { createRequire } from 'node:module';
import type * as Grpc from '@grpc/grpc-js';

export type { Grpc };

export const grpc = (): typeof Grpc => createRequire(import.meta.url)('@grpc/grpc-js');
