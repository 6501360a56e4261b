// Classes run in parallel, because each has its own machines, which often wait: for elections, for timers, for a
// learner to catch up.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
