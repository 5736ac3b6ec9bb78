using PaxosStore.Simulator;
using PaxosStore.Testing.Growth;

AllocationMeter.Install();
return CommandLine.Run(args);
