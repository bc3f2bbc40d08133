/** What one operation changes in the versions of a name. */
import type { CurrentContainer } from '../containers/current-container.ts';
import type { LockOverride } from './check-locks.ts';
import type { Entry } from './version-rows.ts';

export interface VersionChange {
  /** The next top entry; undefined when no version is left. */
  readonly top: Entry | undefined;
  readonly deleted?: readonly Entry[];
  /** A noncurrent version that gets new fields. */
  readonly revised?: { readonly before: Entry; readonly after: Entry };
  /** A new noncurrent version, instead of `revised`. Readers see the version after step 4. */
  readonly inserted?: Entry;
  /** In an asynchronous bucket: the change has its stamps, and its deletions are recorded. */
  readonly isStamped?: true;
  /** Lets full devices accept the change, because it is part of a deletion. */
  readonly frees?: boolean;
  readonly override?: LockOverride | undefined;
  /** Writes what must precede the commit and must not exist if Object Lock refuses the change. */
  readonly prepare?: (() => Promise<void>) | undefined;
  /** For a new version: the container whose versioning applies, and a last check that throws. */
  readonly under?: CurrentContainer & { readonly allow?: () => void };
}
