/** Runs before all tests, so that a chunk that is returned too early gives a wrong hash. */
import { useChecksums } from '../native/shared-library.ts';
import { referenceMd5 } from './reference-md5.ts';

// As with the native library, chunks wait for their hash. OpenSSL would read them at once.
useChecksums({ crcs: undefined, md5: referenceMd5 });
