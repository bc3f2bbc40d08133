/** Fails each call of the volume service's operations, and of the jobs. */
// @slow
import { testOperations } from './sweep-tests.ts';

testOperations(/^(volume|job)/);
