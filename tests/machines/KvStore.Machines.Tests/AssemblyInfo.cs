// Each class has machines of its own, which often wait: for elections, for timers, for a learner to catch up.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
