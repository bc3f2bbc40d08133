/** For `node --import`: appends the URL of each loaded module to the file `NOTED_MODULES`. */
import { appendFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

registerHooks({
  load(url, context, next) {
    appendFileSync(process.env.NOTED_MODULES ?? '/dev/null', `${url}\n`);
    return next(url, context);
  },
});
