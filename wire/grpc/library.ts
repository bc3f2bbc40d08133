/** grpc-js, loaded at its first use: a cloud on one machine never uses it, and it costs time at every start and several MB. */
import { createRequire } from 'node:module';
import type * as Grpc from '@grpc/grpc-js';

export type { Grpc };

export const grpc = (): typeof Grpc => createRequire(import.meta.url)('@grpc/grpc-js');
