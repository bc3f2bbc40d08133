/** Loads koffi, for system calls that Node does not offer. */
import { createRequire } from 'node:module';

interface Call {
  (...values: unknown[]): unknown;
  /** Runs in libuv's pool. The last value is a callback. */
  async(...values: unknown[]): void;
}

/** What is used of koffi. Its pointers and types are opaque. */
export interface Koffi {
  load(path: string | null): {
    func(declaration: string): Call;
    func(name: string, result: string, parameters: readonly unknown[]): Call;
  };
  struct(fields: Readonly<Record<string, string>>): unknown;
  pointer(type: unknown): unknown;
  view(pointer: unknown, bytes: number): ArrayBuffer;
  address(pointer: unknown): bigint;
  errno(): number;
}

/** Throws where koffi has no binary for this system. */
export function loadKoffi(): Koffi {
  return createRequire(import.meta.url)('koffi');
}

/** Undefined if koffi has no binary for this system. The volume service warns about that. */
export function findKoffi(): Koffi | undefined {
  try {
    return loadKoffi();
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}
