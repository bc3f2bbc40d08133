/** Fails each call of the volume API's workflows, to SQL and to the gateway. */
// @slow
import { testOperations } from './sweep-tests.ts';

testOperations(/^(operator volume-|workflow)/);
