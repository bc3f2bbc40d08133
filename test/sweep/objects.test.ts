/** Fails each call of the operations of S3, Swift and the operator. */
// @slow
import { testOperations } from './sweep-tests.ts';

testOperations(/^(?!backup|volume|job|operator volume-|workflow)/);
