/** Gives running members new addresses, as an operator would. */
import type { TestMachine } from './test-machine.ts';

/** Another address of the machines' network. */
export const addressBeside = ({ address }: TestMachine, lastOctet: number): string =>
  address.replace(/\d+$/, String(lastOctet));

/** Stops all of them, and then starts each in turn. Returns what each start printed. */
export async function moveMembers(
  moves: readonly (readonly [TestMachine, string])[],
): Promise<string[]> {
  for (const [machine] of moves) await machine.pileus(['down']);
  for (const [machine, address] of moves) await machine.setAddress(address);
  const printed: string[] = [];
  for (const [machine, address] of moves) {
    const up = [machine.program, 'up', '--host', address, '--data', machine.data];
    const { code, stdout, stderr } = await machine.run(up);
    if (code !== 0) throw new Error(`${machine.name} did not start at ${address}: ${stderr}`);
    printed.push(stdout + stderr);
  }
  return printed;
}
