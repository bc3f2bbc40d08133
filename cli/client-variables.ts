/** Environment variables that point a client or a command at a cloud, as `openrc` sets them. */
const clientVariable = /^(AWS_|OS_|ST_|RCLONE_|PILEUS_(DATA|ACCESS_KEY|SECRET_KEY|BUCKETS)$)/;

/** Tests and the demo must not inherit these, because they override `clouds.yaml`. */
export const isClientVariable = (name: string): boolean => clientVariable.test(name);

export function withoutClientVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !isClientVariable(name)),
  );
}
