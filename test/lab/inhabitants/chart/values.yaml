replicas: 2
notice: installed # another text replaces the pods, and the operator publishes it
