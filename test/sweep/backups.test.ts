/** Fails each call of a cloud's backup, of its pruning, and of the restore of buckets. */
// @slow
import { testOperations } from './sweep-tests.ts';

testOperations(/^backup/);
