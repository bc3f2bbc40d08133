/** The core of the sweep on an API node that must expect others, with leases and longer delays. */
// @slow
import { Snapshot } from './snapshot.ts';
import { testCore } from './sweep-tests.ts';

const snapshot = await Snapshot.build({ isSole: false });
testCore(async () => snapshot);
