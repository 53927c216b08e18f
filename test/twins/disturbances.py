"""Checks that the twins are really evicted and spilled.  Otherwise they would always agree."""
from plan import Pause, Step
from server import Lab
from twin import run_twin

NODES = "SELECT nodes FROM streams WHERE stream = '@'"
APPEND = "SELECT xadd('@', fields('pad', repeat('x', %d))) FROM generate_series(1, %d)"

PLAN = [Pause('leave', 0), Pause('leave-all', 0)]
HISTORY = [
    Step(0, '-', 'set up', "SELECT xdeclare('@')"),
    Step(0, '-', 'bulk', APPEND % (22000, 3)),              # a node for each entry
    Step(0, '-', 'nodes', NODES),
    Step(0, '-', 'xadd_several', APPEND % (1, 150)),        # a node and a half
    Step(1, '-', 'nodes', NODES),
    Step(2, '-', 'nodes', NODES),
]
NODES_IN_MEMORY = {'plain': '3 5 5', 'evicted': '3 1 0', 'spilled': '0 1 0'}


def disturbance_problems(lab: Lab) -> list[str]:
    problems = []
    for twin, expected in NODES_IN_MEMORY.items():
        answers, = run_twin(lab, twin, PLAN, [HISTORY])
        got = ' '.join(answer.error or str(answer.rows[0][0])
                       for step, answer in zip(HISTORY, answers) if step.call == 'nodes')
        if got != expected:
            problems.append(f'the {twin} twin has {got} nodes in memory, not {expected}')
    return problems
