/** The core of the sweep. The second tier has the rest. */
import { testCore } from './sweep-tests.ts';

testCore();
