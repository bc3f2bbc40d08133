/**
 * Vitest compiles and runs this again before each test file. The modules that it imports are loaded
 * once in a process, so they hold the work.
 */
import { setUpFile } from './set-up-file.ts';

await setUpFile();
