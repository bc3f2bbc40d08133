/** Finds the functions of the system's ISA-L, which is optional. */
import { findKoffi } from './koffi.ts';

const isalFile = 'libisal.so.2';

/** Undefined without koffi, the library, or that function in the library. */
export function findIsalFunction(
  declaration: string,
  file = isalFile,
): ((...values: unknown[]) => unknown) | undefined {
  try {
    return findKoffi()?.load(file).func(declaration);
  } catch (error) {
    // koffi throws for a library or a function that is not there.
    if (error instanceof Error) return undefined;
    throw error;
  }
}
