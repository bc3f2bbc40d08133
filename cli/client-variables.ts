/** Environment variables that point a client or a command at a cloud, as `openrc` sets them. */
const clientVariable = /^(AWS_|OS_|ST_|RCLONE_|PILEUS_(DATA|ACCESS_KEY|SECRET_KEY|BUCKETS)$)/;

/** Programs that work on a cloud of their own must not inherit these: they take precedence over `clouds.yaml`. */
export const isClientVariable = (name: string): boolean => clientVariable.test(name);

export function withoutClientVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !isClientVariable(name)),
  );
}
